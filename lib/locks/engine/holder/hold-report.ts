import type { LockLostError } from '../../../api/errors/lock-lost.error.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { HandOver, MonitoredLock } from '../context/lock-monitor.interface.js';

export type ReportedLock = Pick<MonitoredLock, 'keys' | 'fencingToken' | 'waitedMs'>;

/** What a report needs to know of each key. */
interface ReportedKey {
  readonly context: Pick<EngineContext, 'log' | 'monitor'>;
  readonly label: string | undefined;
  readonly handOver: HandOver;
  heldMs(now: number): number;
}

/**
 * Reports one call's lock to the log and the monitor as a single lock, however many keys and spellings it has. It is
 * reported as held once, as lost at most once, and as released when its last key is released.
 */
export class HoldReport<Part extends ReportedKey> implements MonitoredLock {
  readonly keys: readonly string[];
  readonly fencingToken: number;
  readonly waitedMs: number;
  readonly label: string | undefined;
  readonly handOver: HandOver;

  readonly #context: ReportedKey['context'];
  #unreleasedCount: number;
  #isLost = false;
  #isLogged = false;

  /** @param lock - what the caller sees. Subscribers tell holders apart by the identity of its `keys`. */
  constructor(
    readonly parts: readonly Part[],
    lock: ReportedLock,
  ) {
    const first = parts[0] as Part;

    this.keys = lock.keys;
    this.fencingToken = lock.fencingToken;
    this.waitedMs = lock.waitedMs;
    this.label = first.label;
    this.handOver = first.handOver;
    this.#context = first.context;
    this.#unreleasedCount = parts.length;
  }

  onHeld(): void {
    const { monitor } = this.#context;
    if (monitor.monitorsLocks) monitor.held(this);
  }

  onLost(error: LockLostError, now: number): void {
    const { monitor } = this.#context;
    if (this.#isLost) return;

    this.#isLost = true;
    if (monitor.monitorsLocks) monitor.lost(this, this.#heldMs(now), error);
  }

  logLoss(error: LockLostError): void {
    if (this.#isLogged) return;

    this.#isLogged = true;
    this.#context.log.lost(error);
  }

  onPartReleased(now: number): void {
    const { monitor } = this.#context;
    this.#unreleasedCount -= 1;
    if (this.#unreleasedCount > 0 || this.#isLost) return;

    if (monitor.monitorsLocks) monitor.released(this, this.#heldMs(now));
  }

  /** Counts from when the call had all parts. */
  #heldMs(now: number): number {
    return Math.min(...this.parts.map((part) => part.heldMs(now)));
  }
}
