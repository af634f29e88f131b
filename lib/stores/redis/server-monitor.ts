export interface OutageListener {
  /** Called once for each outage, and with `undefined` at its end. */
  readonly onOutage?: (reason: Error | undefined) => void;
}

/** Stands for a single server or a whole Cluster, where the address of one master is expected. */
export const WHOLE_STORE = '';

/** Adds the address to an error of one master of a Cluster. */
export function atNode(address: string, error: Error): Error {
  return address === WHOLE_STORE ? error : new Error(`node ${address}: ${error.message}`, { cause: error });
}

/** Knows which servers of a store cannot be reached. An outage lasts until there are none, and is reported once. */
export class ServerMonitor {
  /** Why each master cannot be used, by its address. */
  readonly #unavailable = new Map<string, Error>();

  constructor(private readonly listener: OutageListener) {}

  /** The reason of the outage, if there is one. */
  get outage(): Error | undefined {
    const [first] = this.#unavailable.values();
    return first;
  }

  markUnavailable(address: string, error: Error): void {
    const isNewOutage = this.#unavailable.size === 0;
    this.#unavailable.set(address, atNode(address, error));
    if (isNewOutage) this.listener.onOutage?.(this.outage);
  }

  markAvailable(address: string): void {
    const wasUnavailable = this.#unavailable.delete(address);
    if (wasUnavailable && this.#unavailable.size === 0) this.listener.onOutage?.(undefined);
  }
}
