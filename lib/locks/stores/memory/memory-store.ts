import { COMMAND_TIMEOUT_MS, GRANT_MS } from '../../../api/constants.js';
import type { ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import { inMicrotask } from '../../../util/time/real-time.js';
import type { GiveUpNote, GiveUpStore } from '../../engine/store/give-up-store.interface.js';
import {
  IGNORE_WAITERS,
  SILENT_RELEASE_MS,
  StoreFailure,
  type AcquireOutcome,
  type AcquireRequest,
  type LeaseChange,
  type LockStore,
  type RenewQuantumOutcome,
  type RenewQuantumRequest,
  type RenewOutcome,
  type ReplaceOutcome,
  type StoredLock,
  type TakenOutcome,
  type WakeListener,
} from '../../engine/store/lock-store.interface.js';
import { EXCLUSIVE, permitsOf } from '../../engine/store/permits.js';
import type { RecordStore } from '../../engine/store/record-store.interface.js';
import { EXCESS_MS, RESERVATION_MS } from '../scripts/lock-format.js';
import { MemoryGiveUps } from './memory-give-ups.js';
import { exchangeInMemory } from './memory-reports.js';
import type { MemoryLock, MemoryServer, MemorySubscriber } from './memory-server.js';

/** Keeps locks in this process's memory. For unit tests, and for an app that runs as one process without Redis. */
export class MemoryStore implements LockStore {
  readonly commandTimeout = COMMAND_TIMEOUT_MS;
  readonly isShareable = true;
  readonly isInstant = true;
  readonly records: RecordStore = {
    read: (key) => this.#execute(({ records, epoch }) => records.read(this.prefix + key, epoch)),
    write: (write) =>
      this.#execute(({ records, epoch }) => records.write({ ...write, key: this.prefix + write.key }, epoch)),
    remove: (key, defaultMs) =>
      this.#execute(({ records, epoch }) => records.remove(this.prefix + key, defaultMs, epoch)),
    scan: () => this.#scanRecords(),
  };
  readonly giveUps: GiveUpStore = {
    add: (key, note) => this.#noteGiveUps(key, note),
    read: (key) => this.#noteGiveUps(key),
    addToList: (list, keys) => this.#execute((server) => MemoryGiveUps.of(server).addToList(this.prefix, list, keys)),
    readList: (list) => this.#execute((server) => MemoryGiveUps.of(server).readList(this.prefix, list)),
  };

  /** Set while the store is subscribed to wake-ups. Until then, the store does not join any queue. */
  #subscriber: MemorySubscriber | undefined;
  #isClosed = false;

  /** Stores with the same server and prefix share their locks. */
  constructor(
    private readonly server: MemoryServer,
    private readonly prefix = '',
  ) {}

  /** Tries to acquire the key. If the key is taken and a `subscriber` is given, that subscriber joins the queue. */
  acquire(
    { key, value, ttl, tokens, minToken }: AcquireRequest,
    subscriber?: MemorySubscriber,
  ): Promise<AcquireOutcome> {
    return this.#executeOnKey<AcquireOutcome>(key, value, (lock, end = 0, now) => {
      if (lock.isFreeFor(value, subscriber)) {
        lock.hold(value, Math.max(end, now + ttl));
        if (subscriber !== undefined) lock.queue.delete(subscriber);
        return { status: 'acquired', fencingToken: this.#reserveTokens(lock, tokens, minToken) };
      }

      if (subscriber !== undefined) lock.queue.set(subscriber, permitsOf(value));
      return this.#takenOutcome(lock, now);
    });
  }

  reserve(keys: readonly string[], value: string): Promise<string | null> {
    return this.#execute((server) => {
      const taken = keys.find((key) => !server.run(this.prefix + key, (lock) => lock.isFreeFor(value, undefined)));
      if (taken === undefined) {
        for (const key of keys) void this.acquire({ key, value, ttl: RESERVATION_MS, tokens: 1 });
      }
      return taken ?? null;
    });
  }

  acquireOrQueue(request: AcquireRequest): Promise<AcquireOutcome> {
    return this.acquire(request, this.#subscriber);
  }

  renewQuantum({ key, value, ttl, tokens, lookaheadMs, minToken }: RenewQuantumRequest): Promise<RenewQuantumOutcome> {
    return this.#executeOnKey<RenewQuantumOutcome>(key, value, (lock, end, now) => {
      if (end === undefined) return { status: lossOf(lock, value) };

      const isWanted = [...lock.queue.keys()].some((other) => other !== this.#subscriber);
      if (isWanted && lookaheadMs !== IGNORE_WAITERS) return { status: 'wanted' };

      lock.hold(value, Math.max(end, now + ttl));
      return { status: 'kept', fencingToken: this.#reserveTokens(lock, tokens, minToken) };
    });
  }

  leaveQueue(key: string, value = ''): Promise<void> {
    return this.#executeOnKey(key, value, (lock) => {
      if (this.#subscriber !== undefined) lock.queue.delete(this.#subscriber);
      lock.remove(value);
      lock.wakeFirst();
    });
  }

  subscribe(listener: WakeListener): void {
    // The server calls subscribers in the middle of a command. Delay each message until after it, as Redis would.
    const later = (deliver: () => void): void => {
      inMicrotask(() => {
        if (!this.#isClosed) deliver();
      });
    };

    later(() => {
      this.#subscriber = {
        wake: (storedKey) => later(() => listener.onWake(this.#userKey(storedKey))),
        takeAway: (storedKey, value) => {
          if (!storedKey.startsWith(this.prefix)) return;

          later(() => listener.onForceReleased?.(this.#userKey(storedKey), value));
        },
      };
      this.server.join(this.#subscriber);
      listener.onOpen();
    });
  }

  renew(key: string, value: string, ttl: number, shortens = false): Promise<RenewOutcome> {
    return this.#executeOnKey(key, value, (lock, end, now) => {
      if (end === undefined) return lossOf(lock, value);

      lock.hold(value, shortens ? now + ttl : Math.max(end, now + ttl));
      if (shortens) {
        lock.wakeFirst();
        return 'renewed';
      }

      const outlastsTtl = end - now > Math.max(ttl + EXCESS_MS, GRANT_MS);
      return outlastsTtl ? 'longer' : 'renewed';
    });
  }

  replace(key: string, from: string, value: string, change: LeaseChange): Promise<ReplaceOutcome> {
    return this.#executeOnKey<ReplaceOutcome>(key, value, (lock, newValueEnd, now) => {
      const end = newValueEnd ?? lock.endOf(from);
      if (end === undefined) return lock.holders.length === 0 ? { status: 'free' } : this.#takenOutcome(lock, now);

      lock.remove(from);
      lock.hold(value, 'minTtl' in change ? Math.max(end, now + change.minTtl) : Math.min(end, now + change.maxTtl));
      return { status: 'replaced', fencingToken: this.#reserveTokens(lock, 1), left: end - now };
    });
  }

  release(key: string, value: string, keepFor: number): Promise<ReleaseOutcome> {
    return this.#executeOnKey(key, value, (lock, end, now) => {
      if (end === undefined) return lossOf(lock, value);

      const isReleased = true;
      if (keepFor > 0) lock.hold(value, now + keepFor, isReleased);
      else lock.remove(value);
      if (keepFor > SILENT_RELEASE_MS) lock.wakeFirst();
      return 'released';
    });
  }

  exchangeReports(processId: string, text: string): Promise<ReadonlyMap<string, string>> {
    return this.#execute((server) => exchangeInMemory(server, this.prefix, processId, text));
  }

  inspect(key: string): Promise<StoredLock | null> {
    return this.#executeOnKey(key, '', (lock, _, now) => describe(lock, now));
  }

  inspectAll(keys: readonly string[]): Promise<readonly (StoredLock | null)[]> {
    return Promise.all(keys.map((key) => this.inspect(key)));
  }

  /** Yields all matching keys in a single batch. */
  async *scan(prefix: string): ReturnType<LockStore['scan']> {
    yield await this.#execute((server) =>
      server.keys(this.prefix + prefix).map((storedKey) => this.#userKey(storedKey)),
    );
  }

  forceRelease(key: string, value = ''): Promise<boolean> {
    return this.#execute((server) => server.free(this.prefix + key, value));
  }

  open(): void {
    // Nothing to connect to.
  }

  close(): Promise<void> {
    this.#isClosed = true;
    if (this.#subscriber !== undefined) this.server.leave(this.#subscriber);
    this.#subscriber = undefined;
    return Promise.resolve();
  }

  async *#scanRecords(): ReturnType<RecordStore['scan']> {
    yield await this.#execute(({ records, epoch }) =>
      records.keys(this.prefix, epoch).map((storedKey) => this.#userKey(storedKey)),
    );
  }

  #noteGiveUps(key: string, note?: GiveUpNote): Promise<StoredLock | null> {
    return this.#executeOnKey(key, '', (lock, _, now) => {
      const stored = describe(lock, now);
      if (stored === null) return null;

      const giveUps = MemoryGiveUps.of(this.server);
      if (note !== undefined) giveUps.add(lock, note);
      return { ...stored, giveUps: giveUps.read(lock) };
    });
  }

  #takenOutcome({ holders }: MemoryLock, now: number): TakenOutcome {
    const remaining = holders.length === 0 ? 0 : Math.min(...holders.map((holder) => holder.end)) - now;
    return { status: 'taken', remaining, holderWakesQueue: this.#subscriber !== undefined };
  }

  #reserveTokens(lock: MemoryLock, tokens: number, minToken?: number): number {
    const first = this.server.mint(tokens, minToken);
    lock.lastToken = first + tokens - 1;
    return first;
  }

  /** Runs a command on a key. The command gets the end of the lease with this `value`, if there is one. */
  #executeOnKey<T>(
    key: string,
    value: string,
    command: (lock: MemoryLock, end: number | undefined, now: number) => T,
  ): Promise<T> {
    return this.#execute((server) =>
      server.run(this.prefix + key, (lock, now) => command(lock, lock.endOf(value), now)),
    );
  }

  async #execute<T>(command: (server: MemoryServer) => T): Promise<T> {
    if (this.server.isDown) {
      throw new StoreFailure('Redis is down, because the test called fail()', { transient: true, applied: 'no' });
    }

    return command(this.server);
  }

  #userKey(storedKey: string): string {
    return storedKey.slice(this.prefix.length);
  }
}

function describe({ value, holders, queue, lastToken }: MemoryLock, now: number): StoredLock | null {
  if (holders.length === 0) return null;

  const ttl = Math.ceil(Math.max(...holders.map(({ end }) => end)) - now);
  const isReleased = holders.every((holder) => holder.isReleased) || undefined;
  return { value, ttl, processes: queue.size, lastToken, isReleased };
}

/** Says how a holder has lost its lock. If the current holders could have shared it, it has only expired. */
function lossOf({ holders }: MemoryLock, value: string): 'expired' | 'stolen' {
  if (holders.length === 0) return 'expired';

  const isShared = permitsOf(value) !== EXCLUSIVE && holders.every((holder) => permitsOf(holder.value) !== EXCLUSIVE);
  return isShared ? 'expired' : 'stolen';
}
