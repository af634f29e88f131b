import { steadyNow } from '../../../util/time/clock.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { HandOver } from '../context/lock-monitor.interface.js';
import type { Lease } from '../lease/lease.js';
import type { WaitRequest, WaitOptions } from '../queue/wait-request.js';
import type { AcquireOutcome, ReplaceOutcome } from '../store/lock-store.interface.js';
import { HeldLock } from './held-lock.js';
import type { HoldOptions } from './hold-options.interface.js';
import { LockHandle } from './lock-handle.js';
import type { Ticket } from './ticket.js';

/**
 * A caller's request for one key. The queue calls `hold()` to turn the lease into the caller's lock.
 *
 * Performance: each call creates a request, and an instance of a class is cheaper than an object with closures.
 */
export class LockRequest implements WaitRequest<LockHandle> {
  readonly #isTransferable: boolean;

  constructor(
    protected readonly context: EngineContext,
    readonly key: string,
    readonly options: WaitOptions & HoldOptions,
    readonly requestedAt: number,
  ) {
    // A lease with metadata is never handed over: the metadata is stored in Redis, and would describe the wrong holder.
    this.#isTransferable = options.renew && options.metadata === undefined;
  }

  get isTransferable(): boolean {
    return this.#isTransferable;
  }

  hold(lease: Lease, fencingToken: number, heldAt: number, handOver: HandOver): LockHandle {
    const start = { fencingToken, requestedAt: this.requestedAt, heldAt, handOver };
    return new LockHandle(new HeldLock(this.context, lease, this.options, start), this.options);
  }
}

/**
 * Redeeming a ticket may take two commands. The first makes the key last at least this long, to leave time for the
 * second. So if the first reply is lost and the caller gives up, the ticket may expire up to this much later.
 */
const MIN_REDEEMED_TTL_MS = 1_000;

/**
 * A request to continue a lock that another caller has handed off. If the ticket is no longer valid, because the key
 * has expired or has another holder, the request waits like any other.
 */
export class TicketRequest extends LockRequest {
  /** The ticket to write back into the key if the caller gives up. Cleared if the ticket turns out to be invalid. */
  ticketToRestore: WaitRequest['ticketToRestore'];
  /** When `redeem()` last asked Redis to replace the ticket with the caller's value. The lease counts from then. */
  #lastSentAt = 0;

  constructor(
    context: EngineContext,
    private readonly ticket: Ticket & { readonly key: string },
    options: WaitOptions & HoldOptions,
    requestedAt: number,
  ) {
    super(context, ticket.key, options, requestedAt);
    this.ticketToRestore = { value: ticket.value };
  }

  /** A lease from a ticket never goes to another local caller, because that caller could not write the ticket back. */
  override get isTransferable(): boolean {
    return this.ticketToRestore === undefined && super.isTransferable;
  }

  override hold(lease: Lease, fencingToken: number, heldAt: number, handOver: HandOver): LockHandle {
    if (this.ticketToRestore === undefined) return super.hold(lease, fencingToken, heldAt, handOver);

    const { context, requestedAt, options } = this;
    // Record that the ticket is used. After a failover to an older copy of the data, it could otherwise be used again.
    context.recovery.endedLeases.noteRevoked(this.key, this.ticket.value);

    // The `minHold` of the previous holder still applies.
    const { minHoldMargin } = this.ticket;
    const { expiresAt = 0 } = this.ticketToRestore;
    const inheritedMinHold = minHoldMargin === undefined ? 0 : expiresAt - minHoldMargin - steadyNow(context.clock);
    const holdOptions = { ...options, minHold: Math.max(options.minHold, inheritedMinHold) };

    const lock = new HeldLock(context, lease, holdOptions, { fencingToken, requestedAt, heldAt, handOver });
    return new LockHandle(lock, options, 'continued');
  }

  /** Replaces the ticket's value in the key with `value`, or makes an ordinary attempt if the ticket is invalid. */
  async redeem(value: string): Promise<AcquireOutcome> {
    const { key } = this;
    const { ttl } = this.options;

    // Skip a ticket that proved invalid. An ordinary attempt may have written `value`, which `replace()` would accept.
    const mayBeValid = this.ticketToRestore !== undefined;
    const outcome = mayBeValid ? await this.#replaceTicket(value) : undefined;

    if (outcome?.status === 'replaced') {
      const { fencingToken, left, heldBackMs = 0 } = outcome;
      return { status: 'acquired', fencingToken, lasts: Math.max(left, ttl), sentAt: this.#lastSentAt + heldBackMs };
    }

    this.ticketToRestore = undefined;
    if (outcome?.status === 'taken') return outcome;

    // The ticket has not continued the lock, so acquire it anew. Read the time again: the ticket's command may have
    // waited out the grace period after a restart or a failover, and the new lease only begins with this command.
    const sentAt = this.context.clock.now();
    const fresh = await this.context.store.acquire({ key, value, ttl, tokens: 1 });
    return fresh.status === 'acquired' ? { ...fresh, sentAt: sentAt + (fresh.heldBackMs ?? 0) } : fresh;
  }

  /**
   * Replaces the ticket's value in the key with `value`, with a lease of at least `ttl`.
   *
   * The ticket's expiry is needed to restore the ticket and to calculate its `minHold`, but only Redis knows it. So the
   * first command barely changes that expiry, and returns it. If less than `ttl` is left, a second one extends it.
   */
  async #replaceTicket(value: string): Promise<ReplaceOutcome | undefined> {
    const { key, ticket } = this;
    const { store, clock } = this.context;
    const { ttl } = this.options;
    const replace = (minTtl: number): Promise<ReplaceOutcome> | undefined => {
      this.#lastSentAt = clock.now();
      return store.replace?.(key, ticket.value, value, { minTtl });
    };

    if (this.ticketToRestore?.expiresAt === undefined) {
      const minTtl = Math.min(ttl, MIN_REDEEMED_TTL_MS);
      const outcome = await replace(minTtl);
      if (outcome?.status !== 'replaced') return outcome;

      this.ticketToRestore = { value: ticket.value, expiresAt: steadyNow(clock) + outcome.left };
      if (Math.max(outcome.left, minTtl) >= ttl) return outcome;
    }

    return replace(ttl);
  }
}
