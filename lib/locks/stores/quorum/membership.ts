import { DEFAULT_TTL_MS } from '../../../api/constants.js';
import { steadyNow, type Clock } from '../../../util/time/clock.js';
import { asStoreFailure, withTimeout } from '../../engine/store/deadline.js';
import {
  StoreFailure,
  type IdentifyRequest,
  type LockStore,
  type QuorumMember,
} from '../../engine/store/lock-store.interface.js';

/**
 * If only some servers have node IDs, another process may be setting up a new quorum at this moment. So a server
 * without an ID is checked this many times, at this interval, before it counts as having lost its data.
 */
const MAX_CHECKS = 50;
const CHECK_INTERVAL_MS = 100;

/** The delay before retrying a command that may extend a quarantine. The shortest quarantine is much longer. */
const RETRY_INTERVAL_MS = 1_000;

/** The store for one server of a quorum. */
export interface MemberStore extends LockStore {
  /**
   * Reads the server's node ID. A server without an ID is new or has lost its data, and grants no locks. Such a server
   * adopts the ID in the request. If the request has none, the result is `null`.
   *
   * A server that adopts an ID is quarantined for `quarantineMs`, so that the leases that it has forgotten can end. To
   * know how long that takes, each server remembers the greatest `longestTtl` that it was sent. A server that is
   * already in quarantine stays there for at least `quarantineMs`.
   *
   * A store without this method counts as identified.
   */
  identify?(request: IdentifyRequest): Promise<QuorumMember | null>;
  /** Calls the listener if one of the store's own background commands finds that the server has no node ID. */
  onEmpty?(listener: () => void): void;
}

export interface QuorumInit {
  /** Independent servers: an odd number, and at least three. */
  readonly nodes: readonly MemberStore[];
  readonly clock: Clock;
  /** Returns a number from 0 to less than 1. */
  readonly random: () => number;
  /** Called once if two connections lead to the same server. */
  readonly onDuplicate?: (reason: Error) => void;
}

/** What the other servers report while one server has no node ID. */
interface Survey {
  readonly identified: number;
  readonly silent: readonly MemberStore[];
  /** The longest lease that this process or any of the other servers has recorded, in milliseconds. */
  readonly longestTtl: number;
}

/**
 * Assigns node IDs to the servers of a quorum, to notice when one has lost its data. Each server stores its ID beside
 * the locks, so it loses both together.
 *
 * - A server without an ID may have forgotten locks that are still held. It is quarantined: it grants nothing until the
 *   longest lease must have ended. A server that restarts from a snapshot loses its ID when a process connects.
 * - If no server has an ID, all are new, and grant locks at once.
 * - Two connections with the same ID lead to one server. It would vote twice, so the quorum fails from then on.
 *
 * The quarantine's length comes from the other servers. A lock is on a majority, so each forgotten lease is also on
 * another server, which stores the length of the longest lease next to its ID. The emptied server stores that length
 * too, to pass it on when the next server restarts, because the process that had the lease may be gone by then.
 */
export class Membership {
  /** The identified servers, each with the longest lease that this process has reported to it. */
  readonly #members = new Map<MemberStore, QuorumMember>();
  #longestTtl = DEFAULT_TTL_MS;
  #duplicateFailure: StoreFailure | undefined;

  constructor(private readonly init: QuorumInit) {}

  /**
   * Must be called before a lease of `ttl` ms begins, because the longest lease decides how long a quarantine lasts. If
   * this lease is the longest so far, each server is told of it before that server's next command.
   */
  noteTtl(ttl: number): void {
    this.#longestTtl = Math.max(this.#longestTtl, ttl);
  }

  /** Whether commands may be sent to the server without calling `identify()` first. */
  isIdentified(store: MemberStore): boolean {
    if (this.#duplicateFailure !== undefined) return false;

    const reportedTtl = this.#members.get(store)?.longestTtl ?? 0;
    return reportedTtl >= this.#longestTtl || store.identify === undefined;
  }

  /** Reads the node ID of a server, or assigns one, and reports the longest lease. Rejects with a `StoreFailure`. */
  async identify(store: MemberStore): Promise<void> {
    if (this.#duplicateFailure !== undefined) throw this.#duplicateFailure;

    const longestTtl = this.#longestTtl;
    const { nodeId } = (await store.identify?.({ longestTtl })) ?? (await this.#assignId(store));

    const isDuplicate = [...this.#members].some(([other, member]) => other !== store && member.nodeId === nodeId);
    if (isDuplicate) throw this.#failPermanently();
    this.#members.set(store, { nodeId, longestTtl });

    // A longer lease may have been noted while the command was in flight.
    if (!this.isIdentified(store)) await this.identify(store);
  }

  /** If the server is in quarantine, keeps it there for the next `ms`. Works in the background. */
  prolongQuarantine(store: MemberStore, ms: number): void {
    const since = steadyNow(this.init.clock);
    void this.#retryFor(ms, () => this.#reportForgottenLease(store, ms, since));
  }

  #failPermanently(): StoreFailure {
    // Both connections to the server may detect the duplicate at the same time. Report it only once.
    if (this.#duplicateFailure !== undefined) return this.#duplicateFailure;

    this.#duplicateFailure = duplicateServerFailure();
    this.init.onDuplicate?.(this.#duplicateFailure);
    return this.#duplicateFailure;
  }

  /** Finds out whether a server without an ID is new or has lost its data, and gives it an ID. */
  async #assignId(store: MemberStore): Promise<QuorumMember> {
    const { nodes, clock } = this.init;
    const foundEmptyAt = steadyNow(clock);

    // 1. If other servers have IDs, another process may be about to give this server one, so wait. That process may set
    //    too short a quarantine if it reaches fewer servers, so each check sends the longest known lease.
    let member: QuorumMember | null = null;
    let others = await this.#surveyOthers(store);
    for (let checks = 1; others.identified > 0 && checks < MAX_CHECKS; checks += 1) {
      await this.#sleep(CHECK_INTERVAL_MS);
      member = await this.#reportForgottenLease(store, others.longestTtl, foundEmptyAt);
      if (member) break;
      others = await this.#surveyOthers(store);
    }

    // 2. If a majority replies and no server has an ID, the quorum is new. All servers get their IDs together, because
    //    the last ones would otherwise seem to have lost their data.
    const isNewQuorum = others.identified === 0;
    if (isNewQuorum) {
      const responding = nodes.length - others.silent.length;
      if (responding <= nodes.length / 2) throw undecidedFailure();

      for (const other of nodes) {
        if (other !== store) this.#proposeId(other, 0).catch(() => undefined);
      }
    }

    // 3. In a quorum that is not new, the server has lost its data.
    const quarantineMs = isNewQuorum ? 0 : others.longestTtl;
    member ??= await this.#proposeId(store, quarantineMs);

    // 4. A silent server may be the only one that knows of a longer lease. It may also never come back, so do not wait
    //    for it. If it replies during the quarantine, extend the quarantine.
    for (const other of others.silent) {
      void this.#retryFor(quarantineMs, async () => {
        const late = await this.#readId(other);
        if (late) await this.#reportForgottenLease(store, late.longestTtl, foundEmptyAt);
      });
    }
    return member ?? { nodeId: '', longestTtl: 0 };
  }

  /**
   * Makes the quarantine of a server outlast a lease of `ttl` ms. Resolves with `null` if the server has no ID.
   *
   * @param since - the latest time at which that lease began, as `steadyNow()` counts.
   */
  async #reportForgottenLease(store: MemberStore, ttl: number, since: number): Promise<QuorumMember | null> {
    const quarantineMs = Math.max(0, Math.ceil(since + ttl - steadyNow(this.init.clock)));
    return (await store.identify?.({ quarantineMs, longestTtl: ttl })) ?? null;
  }

  /** Offers the server a random node ID. A server that already has an ID keeps it, and replies with that ID. */
  async #proposeId(store: MemberStore, quarantineMs: number): Promise<QuorumMember | null> {
    const nodeId = Math.floor(this.init.random() * Number.MAX_SAFE_INTEGER).toString(36);
    const longestTtl = Math.max(this.#longestTtl, quarantineMs);
    return (await store.identify?.({ nodeId, quarantineMs, longestTtl })) ?? null;
  }

  async #surveyOthers(store: MemberStore): Promise<Survey> {
    const others = this.init.nodes.filter((other) => other !== store);
    const results = await Promise.allSettled(others.map((other) => this.#readId(other)));
    const members = results.flatMap((result) => (result.status === 'fulfilled' ? (result.value ?? []) : []));
    return {
      identified: members.length,
      silent: others.filter((_, index) => results[index]?.status === 'rejected'),
      longestTtl: Math.max(this.#longestTtl, ...members.map((member) => member.longestTtl)),
    };
  }

  #readId(store: MemberStore): Promise<QuorumMember | null> {
    const reply = store.identify?.({ longestTtl: this.#longestTtl }) ?? Promise.resolve(null);
    return withTimeout(this.init.clock, store.commandTimeout, reply);
  }

  /** Repeats the task until it succeeds, fails permanently, or `ms` have passed. Never rejects. */
  async #retryFor(ms: number, task: () => Promise<unknown>): Promise<void> {
    const { clock } = this.init;
    const giveUpAt = steadyNow(clock) + ms;

    while (steadyNow(clock) < giveUpAt) {
      try {
        await task();
        return;
      } catch (error) {
        if (!asStoreFailure(error).transient) return;
      }
      await this.#sleep(RETRY_INTERVAL_MS);
    }
  }

  #sleep(ms: number): Promise<void> {
    return new Promise<void>((resolve) => this.init.clock.setTimer(ms, resolve, 'background'));
  }
}

function undecidedFailure(): StoreFailure {
  const message = 'a server is new, or has lost its data, and too few of the others respond to tell which';
  return new StoreFailure(message, { transient: true, applied: 'no' });
}

function duplicateServerFailure(): StoreFailure {
  const message =
    "two connections lead to the same server, or one server was started with a copy of another's data: " +
    'pass independent servers. Stop all processes before you replace one';
  return new StoreFailure(message, { transient: false, applied: 'no' });
}
