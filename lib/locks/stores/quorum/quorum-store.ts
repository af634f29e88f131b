import type { ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import { withTimeout } from '../../engine/store/deadline.js';
import { isForgettable } from '../../engine/store/forgettable.js';
import type { GiveUpStore } from '../../engine/store/give-up-store.interface.js';
import {
  IGNORE_WAITERS,
  StoreFailure,
  type AcquireOutcome,
  type AcquireRequest,
  type ExitBatch,
  type LockStore,
  type QueueingRequest,
  type ReleaseHints,
  type RenewOutcome,
  type RenewQuantumOutcome,
  type RenewQuantumRequest,
  type StoredLock,
  type WakeListener,
} from '../../engine/store/lock-store.interface.js';
import { broadcast, timeoutOf } from './broadcast.js';
import {
  decideForceReleased,
  decideQuarantine,
  decideRaised,
  decideRenewed,
  decideStored,
  mergeLists,
} from './decisions.js';
import { Membership, type QuorumInit } from './membership.js';
import { quarantineStateOf } from './quarantine.js';
import { QuorumLock, raiseToken } from './quorum-lock.js';
import { QuorumNode, type Quorum } from './quorum-node.js';
import { QuorumRecords, scanMajority } from './quorum-records.js';
import { QuorumSubscriber } from './quorum-subscriber.js';
import { withNumber, withoutNumber } from './stored-value.js';
import { TokenFloor } from './token-floor.js';

/** The most broadcasts that one call needs: for example one to acquire a key, and one to raise its fencing tokens. */
const MAX_ROUNDS = 2;

/**
 * A `LockStore` made of several independent stores, one for each server. A process holds a lock if it holds the key on
 * a majority of the servers. To the engine, the quorum looks like one server.
 *
 * The store owns a `QuorumLock` for each value that this process holds or is acquiring. `quorum-lock.ts` explains the
 * algorithm, and `broadcast.ts` how the replies of the servers become one result.
 */
export class QuorumStore implements LockStore {
  readonly repeatsReleases = true;
  readonly records: QuorumRecords;
  /**
   * Each server keeps its own count of the callers that gave up. Writes and reads both need a majority, so a read
   * includes at least one server that has the latest note.
   */
  readonly giveUps: GiveUpStore = {
    add: (key, note) => this.#readAgreedLock(({ giveUps }) => giveUps.add(key, note)),
    read: (key) => this.#readAgreedLock(({ giveUps }) => giveUps.read(key)),
    addToList: async (list, keys) => void (await this.#collectMajority(({ giveUps }) => giveUps.addToList(list, keys))),
    readList: async (list) => mergeLists(await this.#collectMajority(({ giveUps }) => giveUps.readList(list))),
  };

  readonly #quorum: Quorum;
  readonly #membership: Membership;
  /** The locks that this process holds or is acquiring, by `lockId()`. */
  readonly #locks = new Map<string, QuorumLock>();
  #attemptCount = 0;
  #subscriber: QuorumSubscriber | undefined;

  constructor(init: QuorumInit) {
    const { clock } = init;
    this.#membership = new Membership(init);

    const nodes = init.nodes.map((store) => new QuorumNode(store, clock, this.#membership));
    this.#quorum = { nodes, clock, floor: new TokenFloor(clock) };
    this.records = new QuorumRecords(this.#quorum);
  }

  get commandTimeout(): number {
    return MAX_ROUNDS * timeoutOf(this.#quorum.nodes);
  }

  acquire(request: AcquireRequest): Promise<AcquireOutcome> {
    return this.#beginAttempt(request).acquire(request, 'does not queue', (store, nodeRequest) =>
      store.acquire(nodeRequest),
    );
  }

  acquireOrQueue(request: QueueingRequest): Promise<AcquireOutcome> {
    // One server alone cannot hand the key over to a waiting process. So leave out `offer`, the value that a server
    // would write into the key on a release.
    const { nextPollInMs } = request;
    return this.#beginAttempt(request).acquire(request, 'queues', (store, nodeRequest) =>
      store.acquireOrQueue({ ...nodeRequest, nextPollInMs }),
    );
  }

  /** Renews the lease and issues new tokens. Needing two broadcasts is harmless, as the engine calls this early. */
  async renewQuantum(request: RenewQuantumRequest): Promise<RenewQuantumOutcome> {
    const { key, value, ttl, tokens, lookaheadMs, minToken = 0 } = request;
    const ignoresWaiters = lookaheadMs === IGNORE_WAITERS;
    this.#noteLease(value, ttl);

    // 1. Check for waiting processes. They queue on a majority, so any majority has a server that knows of them.
    const locks = await this.#inspectMajority(key);
    const isUncontended = (lock: StoredLock | null): boolean => {
      const isOurs = lock?.lastToken !== undefined && withoutNumber(lock.value) === value;
      return isOurs && lock.processes === 0;
    };
    if (!ignoresWaiters && !locks.every(isUncontended)) return { status: 'wanted' };

    // 2. Renew the lease, and reserve fencing tokens that follow the greatest token that those servers know.
    const lastToken = Math.max(minToken - 1, ...locks.map((lock) => lock?.lastToken ?? 0));
    const raise = (store: LockStore, storedValue: string): Promise<RenewOutcome> =>
      raiseToken(store, { key, value: storedValue, ttl }, lastToken + tokens);
    // The engine only ignores waiters if no caller holds the lease yet, so it is safe to give up on slow servers early.
    const decide = ignoresWaiters ? decideRaised : decideRenewed;

    const status = await this.#lockFor(key, value).renew({ ttl, shortens: false }, raise, decide);
    return status === 'expired' || status === 'stolen' ? { status } : { status: 'kept', fencingToken: lastToken + 1 };
  }

  async leaveQueue(key: string): Promise<void> {
    await this.#collectMajority((store) => store.leaveQueue(key));
  }

  subscribe(listener: WakeListener): void {
    // A force-release message from one server is enough. But it may be about an earlier attempt by the same caller, so
    // the lock compares the stored value, which includes the attempt number.
    const onForceReleased = (key: string, storedValue: string): void => {
      const value = withoutNumber(storedValue);
      const result = this.#locks.get(lockId(key, value))?.onForceReleased(storedValue);
      if (result === 'was held') listener.onForceReleased?.(key, value);
    };

    const { nodes, clock } = this.#quorum;
    this.#subscriber ??= new QuorumSubscriber(nodes, clock, { ...listener, onForceReleased });
  }

  /** Calls the listener when a server reconnects. The engine then renews its leases, which restores them there. */
  onReconnect(listener: () => void): void {
    for (const { store } of this.#quorum.nodes) store.onReconnect?.(listener);
  }

  renew(key: string, value: string, ttl: number, shortens = false): Promise<RenewOutcome> {
    this.#noteLease(value, ttl);
    return this.#lockFor(key, value).renew({ ttl, shortens }, (store, storedValue) =>
      store.renew(key, storedValue, ttl, shortens),
    );
  }

  release(key: string, value: string, keepFor: number, hints?: ReleaseHints): Promise<ReleaseOutcome> {
    this.#noteLease(value, keepFor);
    return this.#lockFor(key, value).release(keepFor, hints);
  }

  async exchangeReports(processId: string, text: string): Promise<ReadonlyMap<string, string>> {
    const replies = await this.#collectMajority((store) => store.exchangeReports(processId, text));
    return new Map(replies.flatMap((reports) => [...reports]));
  }

  inspect(key: string): Promise<StoredLock | null> {
    return this.#readAgreedLock((store) => store.inspect(key));
  }

  /**
   * Rejects if a server is quarantined and too few others work to form a majority. Like any lock command, this starts
   * the quarantine of a server that has lost its data, so the quorum recovers even if the app is idle.
   */
  async checkQuarantine(): Promise<void> {
    const verdict = await broadcast({
      ...this.#quorum,
      send: (node) => quarantineStateOf(node.send(async (store) => store.checkQuarantine?.())),
      decide: decideQuarantine,
    });
    if (verdict !== 'closed') return;

    throw new StoreFailure('too many servers are in quarantine or do not respond', { transient: true, applied: 'no' });
  }

  async checkGrants(): Promise<void> {
    await this.#collectMajority(async (store) => store.checkGrants?.());
  }

  inspectAll(keys: readonly string[]): Promise<readonly (StoredLock | null)[]> {
    const inspectOne = (key: string): Promise<StoredLock | null> =>
      this.#readAgreedLock(async (store) => (await store.inspectAll([key]))[0] ?? null);
    return Promise.all(keys.map(inspectOne));
  }

  scan(prefix: string): AsyncGenerator<readonly string[], void, undefined> {
    return scanMajority(this.#quorum, (store) => store.scan(prefix));
  }

  /**
   * Reads the stored values first, and then removes exactly those. By the time the command reaches a slow server, a new
   * holder may have the key there, and must not lose it.
   */
  async forceRelease(key: string, value = ''): Promise<boolean> {
    const found = (await this.#inspectMajority(key)).flatMap((lock) => lock?.value ?? []);
    const toRemove = new Set(found.filter((storedValue) => value === '' || withoutNumber(storedValue) === value));
    if (toRemove.size === 0) return false;

    const removeAll = (store: LockStore): Promise<boolean[]> =>
      Promise.all([...toRemove].map((storedValue) => store.forceRelease(key, storedValue)));
    return broadcast({ ...this.#quorum, send: (node) => node.send(removeAll), decide: decideForceReleased });
  }

  open(): void {
    for (const { store } of this.#quorum.nodes) store.open();
  }

  beginExit(): readonly ExitBatch[] {
    return this.#quorum.nodes.flatMap(({ store }) => store.beginExit?.() ?? []);
  }

  async close(): Promise<void> {
    const { nodes, clock } = this.#quorum;

    const cleanups = Promise.all(nodes.map((node) => node.cleaner.removals.wait()));
    await withTimeout(clock, timeoutOf(nodes), cleanups).catch(() => undefined);

    this.#subscriber?.close();
    await Promise.all(nodes.map((node) => node.close()));
  }

  /** Returns the lock for an attempt: a new one, unless this process holds the value or is acquiring it already. */
  #beginAttempt({ key, value, ttl }: Pick<AcquireRequest, 'key' | 'value' | 'ttl'>): QuorumLock {
    this.#noteLease(value, ttl);
    this.#attemptCount += 1;

    const id = lockId(key, value);
    const storedValue = withNumber(value, this.#attemptCount);
    return this.#locks.getOrInsertComputed(
      id,
      () => new QuorumLock(this.#quorum, key, storedValue, () => this.#locks.delete(id)),
    );
  }

  /** Records a lease's length, so that later quarantines outlast it. Skips locks that a store is allowed to lose. */
  #noteLease(value: string, ttl: number): void {
    if (!isForgettable(value)) this.#membership.noteTtl(ttl);
  }

  /** Returns the lock for this value. For an unknown value, returns a temporary lock without an attempt number. */
  #lockFor(key: string, value: string): QuorumLock {
    return this.#locks.get(lockId(key, value)) ?? new QuorumLock(this.#quorum, key, value);
  }

  /** Reads the key on all servers, and returns the replies of the fastest majority. The replies may differ. */
  #inspectMajority(key: string): Promise<(StoredLock | null)[]> {
    return this.#collectMajority((store) => store.inspect(key));
  }

  /** Sends a command to all servers, and resolves with the replies of the fastest majority. */
  #collectMajority<Reply>(command: (store: LockStore) => Promise<Reply>): Promise<Reply[]> {
    return broadcast<Reply, Reply[]>({
      ...this.#quorum,
      send: (node) => node.send(command),
      decide: ({ replies, majority }) => (replies.size < majority ? undefined : [...replies.values()]),
    });
  }

  /** The lock on which a majority agrees, or `null`. */
  async #readAgreedLock(read: (store: LockStore) => Promise<StoredLock | null>): Promise<StoredLock | null> {
    const { lock } = await broadcast({ ...this.#quorum, send: (node) => node.send(read), decide: decideStored });
    return lock;
  }
}

/** Builds the map key for a lock. The result is unambiguous, because keys contain no control characters. */
function lockId(key: string, value: string): string {
  return `${key}\n${value}`;
}
