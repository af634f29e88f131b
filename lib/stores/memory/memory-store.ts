import { permitsOf } from '../../engine/store/permits.js';
import { COMMAND_TIMEOUT_MS, GRANT_MS } from '../../redis-lock.constants.js';
import type { ReleaseOutcome } from '../../interfaces/lock.interface.js';
import {
  StoreFailure,
  type AcquireOutcome,
  type AcquireRequest,
  type LockStore,
  type RenewQuantumOutcome,
  type RenewQuantumRequest,
  type RenewOutcome,
  type ReplaceOutcome,
  type StoredLock,
  type TakenOutcome,
  type WakeListener,
} from '../../engine/store/lock-store.interface.js';
import type { RecordStore } from '../../engine/store/record-store.interface.js';
import type { MemoryLock, MemoryServer, MemorySubscriber } from './memory-server.js';
import { EXCESS_MS, RESERVATION_MS } from '../scripts/lock-format.js';

/** Locks in this process: for an app that runs once and without Redis, and for unit tests. */
export class MemoryStore implements LockStore {
  readonly commandTimeout = COMMAND_TIMEOUT_MS;
  readonly isShareable = true;
  readonly isInstant = true;
  readonly records: RecordStore = {
    read: (key) => this.#ask(({ records, epoch }) => ({ record: records.read(this.prefix + key, epoch), now: epoch })),
    write: (write) =>
      this.#ask(({ records, epoch }) => records.write({ ...write, key: this.prefix + write.key }, epoch)),
    scan: () => this.#scanRecords(),
  };

  /** Set while the store can be woken. It joins no queue before. */
  #sleeper: MemorySubscriber | undefined;
  #isClosed = false;

  /** Stores of one space with one prefix exclude each other. */
  constructor(
    private readonly space: MemoryServer,
    private readonly prefix = '',
  ) {}

  /** If the key is taken, the `sleeper` joins its queue. */
  acquire({ key, value, ttl, tokens, minToken }: AcquireRequest, sleeper?: MemorySubscriber): Promise<AcquireOutcome> {
    return this.#change<AcquireOutcome>(key, value, (lock, end = 0, now) => {
      if (lock.isFreeFor(value, sleeper)) {
        lock.hold(value, Math.max(end, now + ttl));
        if (sleeper !== undefined) lock.queue.delete(sleeper);
        return { status: 'acquired', fencingToken: this.#mint(lock, tokens, minToken) };
      }
      if (sleeper !== undefined) lock.queue.set(sleeper, permitsOf(value));
      return this.#taken(lock, now);
    });
  }

  reserve(keys: readonly string[], value: string): Promise<string | null> {
    return this.#ask((space) => {
      const taken = keys.find((key) => !space.run(this.prefix + key, (lock) => lock.isFreeFor(value, undefined)));
      if (taken === undefined) {
        for (const key of keys) void this.acquire({ key, value, ttl: RESERVATION_MS, tokens: 1 });
      }
      return taken ?? null;
    });
  }

  acquireOrQueue(request: AcquireRequest): Promise<AcquireOutcome> {
    return this.acquire(request, this.#sleeper);
  }

  renewQuantum({ key, value, ttl, tokens, lookaheadMs, minToken }: RenewQuantumRequest): Promise<RenewQuantumOutcome> {
    return this.#change<RenewQuantumOutcome>(key, value, (lock, end, now) => {
      if (end === undefined) return { status: lossOf(lock, value) };
      const isWanted = [...lock.queue.keys()].some((other) => other !== this.#sleeper);
      if (isWanted && lookaheadMs >= 0) return { status: 'wanted' };
      lock.hold(value, Math.max(end, now + ttl));
      return { status: 'kept', fencingToken: this.#mint(lock, tokens, minToken) };
    });
  }

  leaveQueue(key: string, value = ''): Promise<void> {
    return this.#change(key, value, (lock) => {
      if (this.#sleeper !== undefined) lock.queue.delete(this.#sleeper);
      lock.remove(value);
      lock.wakeFirst();
    });
  }

  subscribe(listener: WakeListener): void {
    // Later, as messages of Redis: the command that sends them is not over yet. Fake timers would hold back
    // `queueMicrotask()`.
    const later = (hear: () => void): void => {
      void Promise.resolve().then(() => (this.#isClosed ? undefined : hear()));
    };
    later(() => {
      this.#sleeper = {
        wake: (stored) => later(() => listener.onWake(this.#userKey(stored))),
        takeAway: (stored, value) => {
          if (stored.startsWith(this.prefix)) later(() => listener.onForceReleased?.(this.#userKey(stored), value));
        },
      };
      this.space.join(this.#sleeper);
      listener.onOpen();
    });
  }

  renew(key: string, value: string, ttl: number, shortens = false): Promise<RenewOutcome> {
    return this.#change(key, value, (lock, end, now) => {
      if (end === undefined) return lossOf(lock, value);
      lock.hold(value, shortens ? now + ttl : Math.max(end, now + ttl));
      if (shortens) lock.wakeFirst();
      return !shortens && end - now > Math.max(ttl + EXCESS_MS, GRANT_MS) ? 'longer' : 'renewed';
    });
  }

  replace(key: string, from: string, value: string, ttl: number): Promise<ReplaceOutcome> {
    return this.#change<ReplaceOutcome>(key, value, (lock, own, now) => {
      const end = own ?? lock.endOf(from);
      if (end === undefined) return lock.holders.length === 0 ? { status: 'free' } : this.#taken(lock, now);
      lock.remove(from);
      lock.hold(value, Math.max(own ?? end + Math.min(0, ttl), now + ttl));
      return { status: 'replaced', fencingToken: this.#mint(lock, 1), left: end - now };
    });
  }

  release(key: string, value: string, keepFor: number): Promise<ReleaseOutcome> {
    return this.#change(key, value, (lock, end, now) => {
      if (end === undefined) return lossOf(lock, value);
      if (keepFor > 0) lock.hold(value, now + keepFor, true);
      else lock.remove(value);
      if (keepFor > 1) lock.wakeFirst();
      return 'released';
    });
  }

  inspect(key: string): Promise<StoredLock | null> {
    return this.#change(key, '', ({ value, holders, queue, lastToken }, _, now) => {
      const ttl = Math.ceil(Math.max(...holders.map(({ end }) => end)) - now);
      const isReleased = holders.every((holder) => holder.isReleased) || undefined;
      return holders.length === 0 ? null : { value, ttl, processes: queue.size, lastToken, isReleased };
    });
  }

  inspectAll(keys: readonly string[]): Promise<readonly (StoredLock | null)[]> {
    return Promise.all(keys.map((key) => this.inspect(key)));
  }

  /** Finds all keys in one step. */
  async *scan(prefix: string): ReturnType<LockStore['scan']> {
    yield await this.#ask((space) => space.keys(this.prefix + prefix).map((stored) => this.#userKey(stored)));
  }

  forceRelease(key: string, value = ''): Promise<boolean> {
    return this.#ask((space) => space.free(this.prefix + key, value));
  }

  open(): void {
    // Nothing to connect to.
  }

  close(): Promise<void> {
    this.#isClosed = true;
    if (this.#sleeper !== undefined) this.space.leave(this.#sleeper);
    this.#sleeper = undefined;
    return Promise.resolve();
  }

  async *#scanRecords(): ReturnType<RecordStore['scan']> {
    yield await this.#ask(({ records, epoch }) =>
      records.keys(this.prefix, epoch).map((stored) => this.#userKey(stored)),
    );
  }

  #taken({ holders }: MemoryLock, now: number): TakenOutcome {
    const remaining = holders.length === 0 ? 0 : Math.min(...holders.map((holder) => holder.end)) - now;
    return { status: 'taken', remaining, holderWakesQueue: this.#sleeper !== undefined };
  }

  #mint(lock: MemoryLock, tokens: number, floor?: number): number {
    const first = this.space.mint(tokens, floor);
    lock.lastToken = first + tokens - 1;
    return first;
  }

  /** Runs a command of the holder with this value. `end`: when its lease ends, if it has one. */
  #change<T>(
    key: string,
    value: string,
    command: (lock: MemoryLock, end: number | undefined, now: number) => T,
  ): Promise<T> {
    return this.#ask((space) => space.run(this.prefix + key, (lock, now) => command(lock, lock.endOf(value), now)));
  }

  async #ask<T>(question: (space: MemoryServer) => T): Promise<T> {
    if (this.space.isDown) {
      throw new StoreFailure('Redis is down, because the test said so', { transient: true, applied: 'no' });
    }
    return question(this.space);
  }

  #userKey(stored: string): string {
    return stored.slice(this.prefix.length);
  }
}

/** Why the key does not hold the value: holders that share a key do not exclude each other. */
function lossOf({ holders }: MemoryLock, value: string): 'expired' | 'stolen' {
  const isShared = permitsOf(value) !== 1 && holders.every((holder) => permitsOf(holder.value) !== 1);
  return holders.length === 0 || isShared ? 'expired' : 'stolen';
}
