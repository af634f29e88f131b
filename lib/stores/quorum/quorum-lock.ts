import type { ReleaseOutcome } from '../../interfaces/lock.interface.js';
import {
  StoreFailure,
  type AcquireOutcome,
  type AcquireRequest,
  type LockStore,
  type RenewOutcome,
} from '../../engine/store/lock-store.interface.js';
import { steadyNow } from '../../engine/time/clock.js';
import { broadcast, majorityOf, type Votes } from './broadcast.js';
import {
  expiredIfDataLost,
  isSafeToRepair,
  decideRaised,
  decideReleased,
  decideRenewed,
  decideTaken,
} from './decisions.js';
import type { Quorum, QuorumNode } from './quorum-node.js';

/** A key that is released with this lease wakes no process, because that process would not get a majority either. */
const VANISH_MS = 1;

/** The outcome of a try that has ended without the key. The process asks again soon. */
const ROLLED_BACK: AcquireOutcome = {
  status: 'taken',
  remaining: 0,
  holderWakesQueue: false,
  isSplit: true,
  tie: { suspects: [], isFavourite: true },
};

/** What this process has stored for one key on the servers, or tries to store. */
export class QuorumLock {
  /** After `failed` and `released`, the servers have to remove the value. */
  #state: 'acquiring' | 'held' | 'failed' | 'released' = 'acquiring';
  /** Milliseconds for which the servers may keep the key. 0: none of them has it. */
  #ttl = 0;
  /** The last answers to renewals. Those that came after the decision count for the next one. */
  readonly #lastRenewals = new Map<QuorumNode, RenewOutcome | StoreFailure>();

  /** `value`: on the servers. `onEnd`: called when this process gives up the key or has lost it. */
  constructor(
    private readonly quorum: Quorum,
    private readonly key: string,
    private readonly value: string,
    private readonly onEnd: () => void = () => undefined,
  ) {}

  /**
   * Tries to acquire the key on a majority of the servers. Rejects with a `StoreFailure`.
   *
   * @param waits - whether this process is in the queues of the servers that do not grant the key.
   */
  async acquire(
    { ttl, tokens, minToken = 0 }: Pick<AcquireRequest, 'ttl' | 'tokens' | 'minToken'>,
    waits: boolean,
    ask: (store: LockStore, request: AcquireRequest) => Promise<AcquireOutcome>,
  ): Promise<AcquireOutcome> {
    const { quorum, key, value } = this;
    const request = { key, value, ttl, tokens, floor: Math.max(minToken, quorum.floor.next()) };
    this.#ttl = Math.max(this.#ttl, ttl);
    let votes: Votes<AcquireOutcome> | undefined;
    try {
      votes = await broadcast<AcquireOutcome, Votes<AcquireOutcome>>({
        ...quorum,
        // A question that waited for the name of its server would arrive after the removal of its value.
        send: (node) => node.send((store) => (this.#state === 'failed' ? Promise.resolve(ROLLED_BACK) : ask(store, request))),
        decide: decideAttempt,
        onReply: (node, answer) => this.#onAcquireReply(node, answer),
      });
      if (granted(votes) < votes.majority) {
        this.#rollBack(votes);
        return decideTaken(votes, value);
      }
      const outcome = await this.#onMajority(votes, tokens);
      if (waits) this.#leaveQueues(votes);
      return outcome;
    } catch (error) {
      this.#rollBack(votes);
      throw error;
    }
  }

  /**
   * Renews on all servers. A server that lacks the key gets it, or fewer and fewer servers would store the lease. If a
   * server of a bare majority has lost its data, this renewal fails and the next one succeeds. Rejects with a
   * `StoreFailure`.
   */
  async renew(
    ttl: number,
    shortens: boolean,
    ask: (store: LockStore, value: string) => Promise<RenewOutcome>,
    decide = (votes: Votes<RenewOutcome>): ReturnType<typeof decideRenewed> => decideRenewed(votes, shortens),
  ): Promise<RenewOutcome> {
    const outcome = await broadcast<RenewOutcome, RenewOutcome>({
      ...this.quorum,
      send: (node) => node.send((store) => ask(store, this.value)),
      decide: (votes) => {
        if (isSafeToRepair(votes)) this.#repair(ttl);
        return decide(votes);
      },
      onReply: (node, answer) => this.#lastRenewals.set(node, answer),
    }).catch(expiredIfDataLost);
    if (outcome === 'expired' || outcome === 'stolen') return outcome;
    return !shortens && [...this.#lastRenewals.values()].includes('longer') ? 'longer' : outcome;
  }

  release(keepFor: number, heldFor: number): Promise<ReleaseOutcome> {
    const { quorum, key, value } = this;
    const keepUntil = keepFor === 0 ? 0 : steadyNow(quorum.clock) + keepFor;
    this.#end('released');
    return broadcast<ReleaseOutcome, ReleaseOutcome>({
      ...quorum,
      send: (node) => node.send((store) => store.release(key, value, keepFor, heldFor)),
      decide: decideReleased,
      onReply: (node, answer) => {
        if (answer instanceof StoreFailure || node.cleaner.isInDoubt(value)) this.#cleanUpOn(node, keepUntil);
      },
    }).catch(expiredIfDataLost);
  }

  /** `forceRelease()` has removed `stored` from a server. That ends a try. Returns whether a holder has to be notified. */
  onForceReleased(stored: string): boolean {
    if (stored !== this.value) return false;
    if (this.#state === 'acquiring') this.#rollBack();
    return this.#state === 'held';
  }

  async #onMajority(votes: Votes<AcquireOutcome>, tokens: number): Promise<AcquireOutcome> {
    const minted = new Map<QuorumNode, number>();
    for (const [node, answer] of votes.replies) if (answer.status === 'acquired') minted.set(node, answer.fencingToken);
    const fencingToken = Math.max(...minted.values());
    this.quorum.floor.observe(fencingToken);
    const isResent = [...votes.replies.values()].some((answer) => answer.isResent === true);
    // If the caller has released the key meanwhile, nobody uses the token.
    if (!this.#hasEnded && !(await this.#raiseTokens(minted, fencingToken, tokens))) this.#rollBack();
    if (this.#state === 'failed') return { ...ROLLED_BACK, isResent };
    if (this.#state === 'acquiring') this.#state = 'held';
    return { status: 'acquired', fencingToken, isResent };
  }

  /**
   * Makes sure that later holders get greater tokens. For that, a majority has to know the last token of this process,
   * because any two majorities have a server in common. If a majority has minted the same token, it knows it already.
   * Resolves with whether this process still has the key.
   */
  async #raiseTokens(minted: ReadonlyMap<QuorumNode, number>, fencingToken: number, tokens: number): Promise<boolean> {
    const { quorum, key, value } = this;
    const knows = (node: QuorumNode): boolean => minted.get(node) === fencingToken;
    if (quorum.nodes.filter(knows).length >= majorityOf(quorum.nodes)) return true;
    const raise = (store: LockStore): Promise<RenewOutcome> =>
      raiseToken(store, { key, value, ttl: this.#ttl }, fencingToken + tokens - 1);
    const outcome = await broadcast<RenewOutcome, RenewOutcome>({
      ...quorum,
      send: (node) => (knows(node) ? Promise.resolve('renewed') : node.send(raise)),
      decide: decideRaised,
    });
    return outcome === 'renewed';
  }

  /** A server that has not answered yet gets this command after the try. */
  #leaveQueues({ replies }: Votes<AcquireOutcome>): void {
    // If the caller has given up meanwhile, a later try may be in the queues.
    if (this.#state !== 'held') return;
    for (const node of this.quorum.nodes) {
      if (replies.get(node)?.status !== 'acquired') {
        node.send((store) => store.leaveQueue(this.key)).catch(() => undefined);
      }
    }
  }

  /** Acquires the key on the servers that have found it free, once for each such answer. */
  #repair(ttl: number): void {
    const request = { key: this.key, value: this.value, ttl, tokens: 1, floor: this.quorum.floor.next() };
    this.#ttl = ttl;
    for (const [node, outcome] of this.#lastRenewals) {
      if (outcome !== 'expired' || this.#state !== 'held') continue;
      this.#lastRenewals.delete(node);
      const onAnswer = (answer: AcquireOutcome | StoreFailure): void => this.#onAcquireReply(node, answer);
      node.send((store) => store.acquire(request)).then(onAnswer, onAnswer);
    }
  }

  /** If the claim is over, the server removes what it has just stored, or may still store. */
  #onAcquireReply(node: QuorumNode, answer: AcquireOutcome | StoreFailure): void {
    const isFailure = answer instanceof StoreFailure;
    if (isFailure ? answer.applied === 'unknown' : answer.isResent === true) node.cleaner.markInDoubt(this.value);
    const isGranted = !isFailure && answer.status === 'acquired';
    if (this.#hasEnded && (isGranted || node.cleaner.isInDoubt(this.value))) this.#cleanUpOn(node);
  }

  /** Releases the key on the servers that may have granted it. */
  #rollBack(votes?: Votes<AcquireOutcome>): void {
    if (this.#hasEnded) return;
    const keepUntil = steadyNow(this.quorum.clock) + VANISH_MS;
    this.#end('failed');
    for (const node of this.quorum.nodes) {
      if (votes?.replies.get(node)?.status !== 'taken' || node.cleaner.isInDoubt(this.value)) {
        this.#cleanUpOn(node, keepUntil);
      }
    }
  }

  get #hasEnded(): boolean {
    return this.#state === 'failed' || this.#state === 'released';
  }

  #end(state: 'failed' | 'released'): void {
    this.#state = state;
    this.onEnd();
  }

  /** Removes the value from a server as soon as it answers. `keepUntil`: without jumps of the clock; 0 removes it now. */
  #cleanUpOn(node: QuorumNode, keepUntil = 0): void {
    if (this.#ttl > 0) node.cleaner.remove({ key: this.key, value: this.value, ttl: this.#ttl, keepUntil });
  }
}

/** Makes the next fencing token of a key exceed `minToken`, and lets its lease last at least `ttl` from now. */
export async function raiseToken(
  store: LockStore,
  lease: Pick<AcquireRequest, 'key' | 'value' | 'ttl'>,
  minToken: number,
): Promise<RenewOutcome> {
  const { status } = await store.renewQuantum({ ...lease, tokens: 1, lookaheadMs: -1, minToken });
  return status === 'expired' || status === 'stolen' ? status : 'renewed';
}

/** `undefined` while more answers are needed. */
function decideAttempt(votes: Votes<AcquireOutcome>): Votes<AcquireOutcome> | undefined {
  const count = granted(votes);
  if (count >= votes.majority || votes.pending === 0) return votes;
  votes.shortenDeadline(count + votes.pending >= votes.majority);
  return undefined;
}

function granted(votes: Votes<AcquireOutcome>): number {
  return votes.count(({ status }) => status === 'acquired');
}
