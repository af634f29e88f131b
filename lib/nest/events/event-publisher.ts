import { Subject, type Observable } from 'rxjs';
import type { LockLostError } from '../../api/errors/lock-lost.error.js';
import { LockNotAcquiredError } from '../../api/errors/lock-not-acquired.error.js';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import { RedisLockError, type RedisLockErrorCode } from '../../api/errors/redis-lock.error.js';
import type {
  LockChannels,
  LockEvent,
  LockEventType,
  LockHeldMessage,
  LockMessage,
  LockRefusedReason,
} from '../../api/interfaces/lock-events.interface.js';
import type { LockMonitor, MonitoredCall, MonitoredLock } from '../../locks/engine/context/lock-monitor.interface.js';
import { runInScope } from '../../locks/engine/scope/async-scope.js';
import { inMicrotask } from '../../util/time/real-time.js';
import { ACQUIRE, channelOf } from './channels.js';

const REASONS: Partial<Record<RedisLockErrorCode, LockRefusedReason>> = {
  LOCK_BACKEND: 'backend',
  LOCK_CLOSED: 'closed',
  LOCK_QUEUE_FULL: 'queueFull',
  LOCK_REENTRY: 'reentry',
};

// Performance: each call checks these channels for subscribers, so they are looked up once.
const BUSY = channelOf('busy');
const REFUSED = channelOf('refused');
const HELD = channelOf('held');
const RELEASED = channelOf('released');
const LOST = channelOf('lost');

/** Publishes what happens to the locks of one service, on Node's diagnostics channels and as an Observable. */
export class EventPublisher implements LockMonitor {
  readonly #subject = new Subject<LockEvent>();
  readonly events$: Observable<LockEvent> = this.#subject.asObservable();

  /** @param service - the name of the service. */
  constructor(private readonly service: string | undefined) {}

  get monitorsCalls(): boolean {
    return this.#subject.observed || ACQUIRE.hasSubscribers || BUSY.hasSubscribers || REFUSED.hasSubscribers;
  }

  get monitorsLocks(): boolean {
    return this.#subject.observed || HELD.hasSubscribers || RELEASED.hasSubscribers || LOST.hasSubscribers;
  }

  publish<Type extends LockEventType>(
    type: Type,
    fields: Omit<LockChannels[`nestjs-redis-lock:${Type}`], 'service'>,
  ): void {
    const message = { service: this.service, ...fields };
    channelOf(type).publish(message);

    // Subscribers may call the service. The engine is in the middle of a step now, so they get the event after it.
    if (this.#subject.observed) afterThisStep(() => this.#subject.next({ type, ...message } as unknown as LockEvent));
  }

  /** Ends `events$`, after the events so far. */
  complete(): void {
    afterThisStep(() => this.#subject.complete());
  }

  acquiring<T>(call: MonitoredCall, acquire: () => Promise<T>): Promise<T> {
    const requestedAt = performance.now();
    const acquiring = ACQUIRE.tracePromise(acquire, this.#lockMessage(call));
    // This only observes the error. The caller gets it too.
    acquiring.catch((error: unknown) => this.#onFailed(call, error, Math.round(performance.now() - requestedAt)));
    return acquiring;
  }

  held(lock: MonitoredLock): void {
    this.publish('held', this.#heldMessage(lock));
  }

  released(lock: MonitoredLock, heldMs: number): void {
    this.publish('released', { ...this.#heldMessage(lock), heldMs: Math.round(heldMs) });
  }

  lost(lock: MonitoredLock, heldMs: number, error: LockLostError): void {
    this.publish('lost', { ...this.#heldMessage(lock), heldMs: Math.round(heldMs), reason: error.reason, error });
  }

  /** The key has gone to another process, although callers wait here. `firstWaiter` is the first of those. */
  relayed(firstWaiter: MonitoredCall): void {
    this.publish('relayed', this.#lockMessage(firstWaiter));
  }

  wakeUpsRefused(error: Error): void {
    this.publish('wake-ups-refused', { error });
  }

  /**
   * @param error - `undefined` when the connection is back.
   * @param server - the server of a quorum, such as `1 of 3`.
   */
  outage(error: Error | undefined, server?: string): void {
    this.publish(error === undefined ? 'backend-up' : 'backend-down', { server, error });
  }

  #onFailed(call: MonitoredCall, error: unknown, waitedMs: number): void {
    // A wrong option, such as `permits` on a quorum, is a bug in the app and not an outcome of the lock.
    if (error instanceof RedisLockOptionsError) return;

    const message = { ...this.#lockMessage(call), waitedMs };
    if (error instanceof LockNotAcquiredError) {
      this.publish('busy', { ...message, error });
      return;
    }

    // Any other error is the reason with which the caller's signal has aborted.
    const reason = (error instanceof RedisLockError ? REASONS[error.code] : undefined) ?? 'aborted';
    this.publish('refused', { ...message, reason, error });
  }

  #lockMessage({ label, keys }: MonitoredCall): LockMessage {
    return { service: this.service, label, keys };
  }

  #heldMessage(lock: MonitoredLock): LockHeldMessage {
    const { fencingToken, waitedMs, handOver } = lock;
    return { ...this.#lockMessage(lock), fencingToken, waitedMs, handOver };
  }
}

/**
 * Runs the callback in a microtask, outside the async scope of any lock. Otherwise a subscriber would count as the code
 * that caused the event: it would get a `LockReentryError` for that code's keys, or with `reentry: 'share'` run beside
 * it.
 */
function afterThisStep(callback: () => void): void {
  inMicrotask(() => runInScope(undefined, callback));
}
