import { allowsHandOvers, tokensFor } from '../lease/quantum.js';
import { validity } from '../lease/renewal-plan.js';
import type { AcquireOutcome } from '../lock-store.interface.js';
import type { StoreFailure } from '../store-failure.js';
import { asStoreFailure, tooLate } from '../time/deadline.js';
import { failing } from './obstacle.js';
import type { Acquired, ContenderOwner, QueueContext } from './queue.interface.js';
import type { Waiter } from './waiter.js';
import type { WaiterQueue } from './waiter-queue.js';

/**
 * After each question that found a free place, the process asks for this many times as many places at once. So 100
 * callers get 100 places within five round trips, and few commands fail when the last place is taken.
 */
const GROWTH = 4;

type Asked = Omit<Acquired, 'fencingToken'>;

/** The pause between two questions for a caller with a ticket while Redis fails. */
const RETRY_MS = 100;

/**
 * Questions beside those of the `Contender`. Each has a value of its own, and does not join the queue in Redis:
 *
 * - if several callers may hold a key, for callers behind the first one. If there is no place for them, they wait until they
 *   are first.
 * - for callers with a ticket or a reservation, whose time may end soon. If it is over, they wait like any other.
 */
export class SideQuestions {
  readonly #asked = new Set<Asked>();
  /** For how many callers the process asks at once. */
  #atOnce = 1;
  /** Whether Redis has found the key taken since the process last had it. */
  #wasRefused = false;

  constructor(
    private readonly key: string,
    private readonly context: QueueContext,
    private readonly waiters: WaiterQueue,
    private readonly owner: ContenderOwner,
  ) {}

  get isAsking(): boolean {
    return this.#asked.size > 0;
  }

  /** Asks for callers behind the first one that want the same kind of place. `held`: how many places the process has. */
  askBehind({ next, request }: Waiter, held: number): void {
    const { permits } = request.terms;
    let left = Math.min(this.#atOnce, permits - held) - 1;
    for (let head = next; left > 0 && head?.request.terms.permits === permits; head = head.next) {
      left -= 1;
      // Other readers will share the lease of the first one.
      if (head.isRedeeming) continue;
      if (permits === Infinity && head.request.isPlain && allowsHandOvers(this.context.quantum)) continue;
      this.askFor(head);
    }
  }

  /** The first caller has got its place. */
  onFound(): void {
    this.#atOnce = !this.#wasRefused && this.waiters.size > 1 ? this.#atOnce * GROWTH : 1;
    this.#wasRefused = false;
  }

  /** There was no place for the first caller. */
  onTaken(): void {
    this.#atOnce = 1;
    this.#wasRefused = true;
  }

  /** No caller waits any more. */
  forget(): void {
    this.#wasRefused = false;
  }

  /** Removes what the process may still get, because it ends. */
  abandon(): void {
    for (const asked of this.#asked) this.#remove(asked);
  }

  /** Asks for this caller. All questions for a ticket or a reservation use the same value. */
  askFor(head: Waiter, value = head.request.value ?? this.context.owners.next(head.request.terms)): void {
    const { store, clock, quantum } = this.context;
    const { request } = head;
    const { terms, isPlain } = request;
    const tokens = isPlain && !head.isRedeeming ? tokensFor(quantum, 1, 0) : 1;
    const asked = { head, value, sentAt: clock.now(), tokens };
    this.#asked.add(asked);
    this.waiters.questions += 1;
    head.handOver = 'asked';
    const redeemed = head.isRedeeming ? request.redeem?.(value) : undefined;
    (redeemed ?? store.acquire({ key: this.key, value, ttl: terms.ttl, tokens })).then(
      (outcome) => this.#onAnswer(asked, outcome),
      (error: unknown) => this.#onFailure(asked, asStoreFailure(error)),
    );
  }

  #onAnswer(asked: Asked, outcome: AcquireOutcome): void {
    const { clock, cleaner } = this.context;
    const { head, value, sentAt } = asked;
    const now = clock.now();
    if (outcome.isResent === true) cleaner.doubt(value);
    if (outcome.status === 'taken') {
      if (head.isRedeeming) this.waiters.meet({ kind: 'taken', until: now + outcome.remaining });
      return this.#onNoPlace(asked);
    }
    const { fencingToken, lasts } = outcome;
    if (now >= validity(sentAt, lasts ?? head.request.terms.ttl))
      return this.#onFailure(asked, tooLate('Redis took longer to answer than the lease lasts'));
    this.#asked.delete(asked);
    this.owner.onAcquired({ ...asked, fencingToken, lasts }, now);
  }

  #onFailure(asked: Asked, failure: StoreFailure): void {
    const { clock, cleaner } = this.context;
    const { head, value } = asked;
    if (failure.applied === 'unknown') cleaner.doubt(value);
    if (!head.isRedeeming) return this.#onNoPlace(asked);
    this.waiters.meet(failing(failure, asked.sentAt - (clock.jumped ?? 0), this.waiters.obstacle));
    // A permanent failure concerns all callers.
    if (!failure.transient) this.waiters.refuseAll();
    if (head.state !== 'waiting' || head.triesOnce) return this.#onNoPlace(asked);
    clock.setTimer(
      RETRY_MS,
      () => {
        if (head.state !== 'waiting') return this.#onNoPlace(asked);
        this.#asked.delete(asked);
        this.askFor(head, value);
      },
      'process',
    );
  }

  #onNoPlace(asked: Asked): void {
    const { head } = asked;
    this.#asked.delete(asked);
    this.#atOnce = 1;
    if (this.context.cleaner.isDoubtful(asked.value)) this.#remove(asked);
    const wasRedeeming = head.isRedeeming;
    head.isRedeeming = false;
    if (wasRedeeming && head.state === 'waiting' && this.waiters.mayNotWait(head)) this.waiters.dismiss(head);
    this.owner.look();
  }

  #remove({ value, head: { request } }: Asked): void {
    const { terms, former } = request;
    this.context.cleaner.remove({ key: this.key, value, ttl: terms.ttl, former });
  }
}
