import { DEFAULT_TTL_MS } from '../../../api/constants.js';
import type { ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import { steadyNow } from '../../../util/time/clock.js';
import { isForgettable } from '../../engine/store/forgettable.js';
import {
  IGNORE_WAITERS,
  SILENT_RELEASE_MS,
  StoreFailure,
  type AcquireOutcome,
  type AcquireRequest,
  type LockStore,
  type ReleaseHints,
  type RenewOutcome,
} from '../../engine/store/lock-store.interface.js';
import { broadcast, majorityOf, type Votes } from './broadcast.js';
import {
  countGrants,
  decideAttempt,
  decideRaised,
  decideReleased,
  decideRenewed,
  decideTaken,
  expiredIfDataLost,
  isSafeToRepair,
} from './decisions.js';
import type { Quorum, QuorumNode } from './quorum-node.js';

/*
 * The Redlock algorithm for one key, extended by fencing tokens and repair. Everything rests on one fact: any two
 * majorities have a server in common.
 *
 * Acquire
 * 1. Try to store the value on all servers. Each server that grants the key mints a fencing token.
 * 2. Unless a majority has granted the key, roll back: remove the value from every server that may have it.
 * 3. With a majority, the greatest minted token is the token of the lock. Unless a majority has minted that very token,
 *    a second round raises the counters of the others. The next holder's majority then includes a server that knows the
 *    token, so the next token is greater.
 *
 * Renew
 *    The lease is renewed if a majority still has the value. A server that lacks the value gets it again (repair).
 *    Otherwise each restart would shrink the set of servers with the lock, until it is no longer a majority.
 *
 * Release
 *    The value is removed from all servers. If a server fails, or grants the key after the attempt or the lock has
 *    ended, the `Cleaner` of that server removes the value later.
 *    If the key has to stay taken and only a minority still has it, the servers that have lost it stay in quarantine.
 *
 * The engine, not this file, subtracts the time of these rounds from the lease. `Membership` keeps a server that has
 * lost its data from voting.
 *
 * Source: https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/#the-redlock-algorithm
 */

/** The outcome of an attempt that was rolled back although no holder is known. The process retries soon. */
const ROLLED_BACK: AcquireOutcome = {
  status: 'taken',
  remaining: 0,
  holderWakesQueue: false,
  isSplit: true,
  tie: { suspects: [], isFavourite: true },
};

/**
 * One lock of this process across all servers, from the attempt to store its value until that value is removed.
 *
 * | State       | Meaning                                                  | Next                         |
 * |-------------|----------------------------------------------------------|------------------------------|
 * | `acquiring` | the attempt is undecided                                 | `held`, `failed`, `released` |
 * | `held`      | a majority has granted the key, and knows the token      | `released`, `failed`         |
 * | `failed`    | an attempt was rolled back; late grants are removed      | `released`                   |
 * | `released`  | the engine has released the key; late grants are removed |                              |
 */
export class QuorumLock {
  #state: 'acquiring' | 'held' | 'failed' | 'released' = 'acquiring';
  /** How long the servers may keep this lock's value, in ms. 0 if this object has never sent them the value. */
  #ttl = 0;
  /** The `steadyNow()` time until which the key stays taken after its release. 0 if it is freed at once. */
  #keepUntil = 0;
  /** Each server's last reply to a renewal. If a reply comes too late for its own renewal, the next one uses it. */
  readonly #lastRenewals = new Map<QuorumNode, RenewOutcome | StoreFailure>();

  /**
   * @param value - the value as the servers store it, with its attempt number.
   * @param onEnd - called when the lock is rolled back or released.
   */
  constructor(
    private readonly quorum: Quorum,
    private readonly key: string,
    private readonly value: string,
    private readonly onEnd: () => void = () => undefined,
  ) {}

  /**
   * Tries to acquire the key on a majority of the servers. Rejects with a `StoreFailure`.
   *
   * @param ifTaken - what `command` does on a server where the key is taken.
   */
  async acquire(
    { ttl, tokens, minToken = 0 }: Pick<AcquireRequest, 'ttl' | 'tokens' | 'minToken'>,
    ifTaken: 'queues' | 'does not queue',
    command: (store: LockStore, request: AcquireRequest) => Promise<AcquireOutcome>,
  ): Promise<AcquireOutcome> {
    const { quorum, key, value } = this;
    // `mayLinger` is left off, so the command does not wait for the end of the event-loop turn. Otherwise an event-loop
    // stall could leave the attempt sent to only some servers, which would split the votes.
    const request: AcquireRequest = { key, value, ttl, tokens, minToken: Math.max(minToken, quorum.floor.next()) };
    this.#ttl = Math.max(this.#ttl, ttl);

    // A command may be held back until its server is identified. If the attempt has been rolled back by then, the
    // command would arrive after the removal of its value, so it is not sent.
    const sendUnlessFailed = (store: LockStore): Promise<AcquireOutcome> =>
      this.#state === 'failed' ? Promise.resolve(ROLLED_BACK) : command(store, request);

    let votes: Votes<AcquireOutcome> | undefined;
    try {
      votes = await broadcast<AcquireOutcome, Votes<AcquireOutcome>>({
        ...quorum,
        send: (node) => node.send(sendUnlessFailed),
        decide: decideAttempt,
        onReply: (node, reply) => this.#onAcquireReply(node, reply),
      });

      if (countGrants(votes) < votes.majority) {
        this.#rollBack(votes);
        return decideTaken(votes, value);
      }

      const outcome = await this.#onMajority(votes, tokens);
      if (ifTaken === 'queues') this.#leaveQueues(votes);
      return outcome;
    } catch (error) {
      this.#rollBack(votes);
      throw error;
    }
  }

  /**
   * Renews the lease on all servers, and restores it where it is missing. If just enough servers had the lock and one
   * of them has lost its data, this renewal fails and the next one succeeds. Rejects with a `StoreFailure`.
   *
   * @param shortens - whether `command` may make the lease shorter.
   */
  async renew(
    { ttl, shortens }: { readonly ttl: number; readonly shortens: boolean },
    command: (store: LockStore, value: string) => Promise<RenewOutcome>,
    decide: typeof decideRenewed = decideRenewed,
  ): Promise<RenewOutcome> {
    const outcome = await broadcast<RenewOutcome, RenewOutcome>({
      ...this.quorum,
      send: (node) => node.send((store) => command(store, this.value)),
      decide: (votes) => {
        if (isSafeToRepair(votes)) this.#repair(ttl);
        return decide(votes, { shortens });
      },
      onReply: (node, reply) => this.#lastRenewals.set(node, reply),
    }).catch(expiredIfDataLost);
    if (outcome === 'expired' || outcome === 'stolen') return outcome;

    const isLongerSomewhere = !shortens && [...this.#lastRenewals.values()].includes('longer');
    return isLongerSomewhere ? 'longer' : outcome;
  }

  /** Releases the key on all servers, as `LockStore.release()` does on one. Rejects with a `StoreFailure`. */
  release(keepFor: number, hints?: ReleaseHints): Promise<ReleaseOutcome> {
    const { quorum, key, value } = this;
    this.#keepUntil = keepFor === 0 ? 0 : steadyNow(quorum.clock) + keepFor;
    this.#end('released');

    return broadcast<ReleaseOutcome, ReleaseOutcome>({
      ...quorum,
      send: (node) => node.send((store) => store.release(key, value, keepFor, hints)),
      decide: (votes) => {
        const outcome = decideReleased(votes);
        if (outcome === 'released') this.#keepTakenOnMajority(votes, keepFor);
        return outcome;
      },
      onReply: (node, reply) => {
        const mayHaveValue = reply instanceof StoreFailure || node.cleaner.isInDoubt(value);
        if (mayHaveValue) this.#cleanUpOn(node, this.#keepUntil);
      },
    }).catch(expiredIfDataLost);
  }

  /**
   * Handles an operator's force-release of `storedValue` on one server. If it is this lock's value and the attempt is
   * still undecided, rolls the attempt back, because it may have counted that server's vote.
   */
  onForceReleased(storedValue: string): 'was held' | 'was not held' {
    if (storedValue !== this.value) return 'was not held';

    if (this.#state === 'acquiring') this.#rollBack();
    return this.#state === 'held' ? 'was held' : 'was not held';
  }

  /**
   * Handles a release that must keep the key taken for `keepFor`, but that only a minority has confirmed. A server that
   * refused the release or did not reply may have lost the key with its data. That server's quarantine only lasts as
   * long as the longest lease, and `keepFor` may be longer. So this method prolongs the quarantine. Otherwise a
   * majority could grant the key too early.
   */
  #keepTakenOnMajority(votes: Votes<ReleaseOutcome>, keepFor: number): void {
    const isOnMajority = votes.count((outcome) => outcome === 'released') >= votes.majority;
    if (isOnMajority || keepFor <= SILENT_RELEASE_MS || isForgettable(this.value)) return;

    for (const node of votes.nodes) {
      if (!votes.replies.has(node)) node.prolongQuarantine(keepFor);
    }
  }

  /** A majority has granted the key. The lock is held as soon as a majority also knows its fencing token. */
  async #onMajority(votes: Votes<AcquireOutcome>, tokens: number): Promise<AcquireOutcome> {
    const minted = new Map<QuorumNode, number>();
    for (const [node, reply] of votes.replies) {
      if (reply.status === 'acquired') minted.set(node, reply.fencingToken);
    }
    const fencingToken = Math.max(...minted.values());
    const isResent = [...votes.replies.values()].some((reply) => reply.isResent === true);
    this.quorum.floor.observe(fencingToken);

    // If the lock has ended meanwhile, nobody will use the token.
    if (!this.#hasEnded) {
      const isRaised = await this.#tryRaiseTokens(minted, fencingToken, tokens);
      if (!isRaised) this.#rollBack();
    }

    if (this.#state === 'failed') return { ...ROLLED_BACK, isResent };
    if (this.#state === 'acquiring') this.#state = 'held';
    return { status: 'acquired', fencingToken, isResent };
  }

  /**
   * Raises the token counter on a majority to the end of the range that begins with `fencingToken`. Resolves with
   * `false` if no majority has confirmed that it still has the value.
   */
  async #tryRaiseTokens(
    minted: ReadonlyMap<QuorumNode, number>,
    fencingToken: number,
    tokens: number,
  ): Promise<boolean> {
    const { quorum, key, value } = this;
    const knowsToken = (node: QuorumNode): boolean => minted.get(node) === fencingToken;
    if (quorum.nodes.filter(knowsToken).length >= majorityOf(quorum.nodes)) return true;

    const lastToken = fencingToken + tokens - 1;
    // Performance: the lease is already set, so a short `ttl` is enough. A long one costs each server an extra `GET`.
    const ttl = Math.min(this.#ttl, DEFAULT_TTL_MS);
    const raise = (store: LockStore): Promise<RenewOutcome> => raiseToken(store, { key, value, ttl }, lastToken);

    const outcome = await broadcast<RenewOutcome, RenewOutcome>({
      ...quorum,
      send: (node) => (knowsToken(node) ? Promise.resolve('renewed') : node.send(raise)),
      decide: decideRaised,
    });
    return outcome === 'renewed';
  }

  /**
   * Leaves the queues of the servers that have not granted the key. Commands to one server stay in order, so this also
   * works on a server that has not replied to the attempt yet.
   */
  #leaveQueues({ replies }: Votes<AcquireOutcome>): void {
    // If the lock has ended meanwhile, the queue entries may belong to a later attempt.
    if (this.#state !== 'held') return;

    for (const node of this.quorum.nodes) {
      if (replies.get(node)?.status !== 'acquired') {
        node.send((store) => store.leaveQueue(this.key)).catch(() => undefined);
      }
    }
  }

  /** Stores the value again on each server whose last renewal found the key free. Tries once per such renewal. */
  #repair(ttl: number): void {
    const { quorum, key, value } = this;
    const request: AcquireRequest = { key, value, ttl, tokens: 1, minToken: quorum.floor.next() };
    this.#ttl = ttl;

    for (const [node, outcome] of this.#lastRenewals) {
      if (outcome !== 'expired' || this.#state !== 'held') continue;

      this.#lastRenewals.delete(node);
      const onReply = (reply: AcquireOutcome | StoreFailure): void => this.#onAcquireReply(node, reply);
      node.send((store) => store.acquire(request)).then(onReply, onReply);
    }
  }

  #onAcquireReply(node: QuorumNode, reply: AcquireOutcome | StoreFailure): void {
    // After a timeout, or if the command was sent twice, a copy of it may still take effect.
    const isFailure = reply instanceof StoreFailure;
    const isInDoubt = isFailure ? reply.applied === 'unknown' : reply.isResent === true;
    if (isInDoubt) node.cleaner.markInDoubt(this.value);
    if (!this.#hasEnded) return;

    // The lock ended before this reply, so clean up what the server has stored or may still store. If the key has to
    // stay taken after its release, this server keeps it that long too. Otherwise so few servers might have the key
    // that one restart would free it.
    const isGranted = !isFailure && reply.status === 'acquired';
    if (isGranted || node.cleaner.isInDoubt(this.value)) this.#cleanUpOn(node, this.#keepUntil);
  }

  /** Removes the value from the servers that may have granted the key. Without `votes`, removes it from all. */
  #rollBack(votes?: Votes<AcquireOutcome>): void {
    if (this.#hasEnded) return;

    // Roll back without waking a waiting process, because that process would not get a majority either.
    const keepUntil = steadyNow(this.quorum.clock) + SILENT_RELEASE_MS;
    this.#end('failed');

    for (const node of this.quorum.nodes) {
      const mayHaveValue = votes?.replies.get(node)?.status !== 'taken' || node.cleaner.isInDoubt(this.value);
      if (mayHaveValue) this.#cleanUpOn(node, keepUntil);
    }
  }

  get #hasEnded(): boolean {
    return this.#state === 'failed' || this.#state === 'released';
  }

  #end(state: 'failed' | 'released'): void {
    this.#state = state;
    this.onEnd();
  }

  /**
   * Removes the value from a server, as soon as that server responds.
   *
   * @param keepUntil - when the key should expire, as `steadyNow()` counts. With 0 it is removed at once.
   */
  #cleanUpOn(node: QuorumNode, keepUntil: number): void {
    if (this.#ttl > 0) node.cleaner.remove({ key: this.key, value: this.value, ttl: this.#ttl, keepUntil });
  }
}

/** Makes a server's next fencing token for the key exceed `minToken`, and the lease last at least `ttl` from now. */
export async function raiseToken(
  store: LockStore,
  lease: Pick<AcquireRequest, 'key' | 'value' | 'ttl'>,
  minToken: number,
): Promise<RenewOutcome> {
  const { status } = await store.renewQuantum({ ...lease, tokens: 1, lookaheadMs: IGNORE_WAITERS, minToken });
  return status === 'expired' || status === 'stolen' ? status : 'renewed';
}
