export interface OutageListener {
  /** Called once for each outage, and with `undefined` at its end. */
  readonly onOutage?: (reason: Error | undefined) => void;
}

/** Used in place of a master's address to mean the whole store: a single server, or an entire Cluster. */
export const WHOLE_STORE = '';

/** Prefixes an error with the address of the Cluster master that it came from. */
export function atNode(address: string, error: Error): Error {
  return address === WHOLE_STORE ? error : new Error(`node ${address}: ${error.message}`, { cause: error });
}

/** Tracks which of a store's servers are unreachable. An outage is reported once, and lasts until all are back. */
export class ServerMonitor {
  /** Why each master cannot be used, by its address. */
  readonly #unavailable = new Map<string, Error>();

  constructor(private readonly listener: OutageListener) {}

  /** The error of the first unreachable server. Undefined if there is no outage. */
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
