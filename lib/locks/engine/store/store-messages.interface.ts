/** One attempt to take a key. */
export interface AcquireRequest {
  readonly key: string;
  /** What the key holds while this process has it: owner token and metadata. A retry uses the same value. */
  readonly value: string;
  /** Milliseconds. */
  readonly ttl: number;
  /** How many fencing tokens to reserve: one for each caller that may hold the lease. */
  readonly tokens: number;
  /** A lower bound for the new fencing tokens. Tokens are roughly the time in microseconds. */
  readonly minToken?: number;
  /**
   * Whether the attempt may be delayed until the end of the event-loop turn, to share a socket write with others. The
   * event loop may stall before that write. So leave this off when redeeming something that expires, such as a ticket.
   */
  readonly mayLinger?: boolean;
}

/** A value that a process leaves in the queue. On a release, Redis may write it into the key, for `GRANT_MS`. */
export interface Offer {
  readonly value: string;
  readonly tokens: number;
  /** The number of the attempt that left this value in the queue. */
  readonly attempt: number;
}

/** An attempt to acquire a key that joins the key's queue if the key is taken. */
export interface QueueingRequest extends AcquireRequest {
  /** Lets the store pass the key straight to this process on a release. Stores without that ability ignore it. */
  readonly offer?: Offer | undefined;
  /** Milliseconds until the process polls again; `undefined` if it can be woken. */
  readonly nextPollInMs: number | undefined;
}

/** A request to keep the key for another quantum, in which the process passes it between its own callers. */
export interface RenewQuantumRequest {
  readonly key: string;
  readonly value: string;
  /** Milliseconds. */
  readonly ttl: number;
  readonly tokens: number;
  /**
   * How long the quantum would last, in ms. The request is also refused if another process will poll for the key within
   * that time. With `IGNORE_WAITERS`, this process keeps the key even if others wait.
   */
  readonly lookaheadMs: number;
  /** A lower bound for the new fencing tokens. */
  readonly minToken?: number;
}

interface MaybeResent {
  /** Whether the client has sent the command more than once, so that a copy of it may still arrive. */
  readonly isResent?: boolean;
}

export interface TakenOutcome extends MaybeResent {
  readonly status: 'taken';
  /** Milliseconds until the holder's lease ends, `Infinity` without an expiry. */
  readonly remaining: number;
  /** Whether the holder wakes the queue when it releases the key. Programs without this package do not. */
  readonly holderWakesQueue: boolean;
  /** Only from one server of a quorum: the value that the key holds. */
  readonly holder?: string;
  /** Only from a quorum: some servers granted the key, but the attempt failed. Other processes may have failed too. */
  readonly isSplit?: boolean;
  /** Only from a quorum: no value was found on a majority of the servers, so perhaps nobody holds the key. */
  readonly tie?: Tie | undefined;
}

/** The details of a quorum attempt that found no value on a majority of the servers. */
export interface Tie {
  /** Values that may belong to a holder, because each would have a majority if the unresponsive servers had it too. */
  readonly suspects: readonly string[];
  /** Whether this process should retry first. All processes that got the same replies pick the same process. */
  readonly isFavourite: boolean;
}

interface MaybeHeldBack {
  /**
   * For how many ms the store has delayed the command during the grace period after a restart or a failover. The lease
   * has begun that much later.
   */
  readonly heldBackMs?: number;
}

export interface AcquiredOutcome extends MaybeResent, MaybeHeldBack {
  readonly status: 'acquired';
  readonly fencingToken: number;
  /** How many milliseconds the lease lasts, if that may be longer than the `ttl`. */
  readonly lasts?: number;
  /**
   * When the command that set the lease was sent, by `Clock.now()`. Only set after redeeming a hand-off ticket, which
   * may take two commands.
   */
  readonly sentAt?: number;
}

export type AcquireOutcome = AcquiredOutcome | TakenOutcome;

/** How `replace()` changes the key's expiry. Times are in ms. */
export type LeaseChange =
  /** The lease lasts at least this long from now. */
  | { readonly minTtl: number }
  /** The lease lasts at most this long from now. Must be above 0. Used to undo an earlier `replace()`. */
  | { readonly maxTtl: number };

export type ReplaceOutcome =
  | (MaybeHeldBack & {
      readonly status: 'replaced';
      readonly fencingToken: number;
      /** How many milliseconds were left of the lease before the command. */
      readonly left: number;
    })
  | { readonly status: 'free' }
  | TakenOutcome;

export type RenewQuantumOutcome =
  | { readonly status: 'kept'; readonly fencingToken: number }
  /** Another process waits for the key, so the lease was not renewed and no tokens were issued. */
  | { readonly status: 'wanted' }
  | { readonly status: 'expired' }
  | { readonly status: 'stolen' };

/**
 * `renewed`, `resent` and `longer` all mean that the lease was renewed. The last two add a warning:
 *
 * - After `resent`, a second copy of the command may still be executed.
 * - After `longer`, the lease outlasts the `ttl` by about a second or more. Either a longer renewal was executed
 *   before, or the server's clock was set back. A renewal that `shortens` never has this outcome.
 */
export type RenewOutcome = 'renewed' | 'resent' | 'longer' | 'expired' | 'stolen';

/** What a holder knows about the lease that it releases. A store may ignore it. Times are in ms. */
export interface ReleaseHints {
  /**
   * How long the next holder will probably keep the key. If the next process in the queue polls, the key is only
   * reserved for it if it will poll within that time. Otherwise that process is skipped.
   */
  readonly heldFor: number;
  /**
   * The longest `ttl` that the key may have had in the store. If it is short, the release script skips some cleanup.
   */
  readonly longestTtl: number;
}

/** What a process sends to a server of a quorum to learn or assign its node ID. */
export interface IdentifyRequest {
  /** The ID for a server that has none yet. */
  readonly nodeId?: string;
  /** For how many ms the server grants no locks if it adopts `nodeId`. A quarantine in progress is extended to this. */
  readonly quarantineMs?: number;
  /** The longest lease (`ttl` or `keepFor`) that this process uses or has learned from another server, in ms. */
  readonly longestTtl: number;
}

/** A quorum server's reply to an `IdentifyRequest`. */
export interface QuorumMember {
  readonly nodeId: string;
  /** The longest lease that any process has announced, in milliseconds. */
  readonly longestTtl: number;
}

/** A lock as the store reads it from a key. */
export interface StoredLock {
  readonly value: string;
  /** Milliseconds until the key expires, `Infinity` without an expiry. */
  readonly ttl: number;
  /** How many processes wait in the queue. */
  readonly processes: number;
  /** The last fencing token of the key, in microseconds since 1970; `undefined` if the store has forgotten it. */
  readonly lastToken: number | undefined;
  /** True if the only holder has released the lock, but the key stays taken, as with `minHold`. */
  readonly isReleased?: boolean | undefined;
  /** Only from a `GiveUpStore`: the note of the current hold. */
  readonly giveUps?: NotedHold | undefined;
}

export interface NotedHold {
  /** How many callers, across all processes, have failed to get the lock during the hold. */
  readonly callers: number;
  readonly hasLateListener: boolean;
  readonly heldMs: number;
}
