/** One attempt to take a key. */
export interface AcquireRequest {
  readonly key: string;
  /** What the key holds while this process has it: owner token and metadata. Repeated attempts use the same value. */
  readonly value: string;
  /** Milliseconds. */
  readonly ttl: number;
  /** How many fencing tokens to reserve: one for each caller that may hold the lease. */
  readonly tokens: number;
  /** Every new token is at least this, which is about the time in microseconds. */
  readonly minToken?: number;
}

/** The value that Redis may put into the key for a process that waits, and its fencing tokens. */
export interface Offer {
  readonly value: string;
  readonly tokens: number;
  /** The number of the command that made the offer. */
  readonly attempt: number;
}

/** This process got the key while it waited, for `GRANT_MS` from then on. */
export interface Grant {
  readonly key: string;
  readonly value: string;
  readonly attempt: number;
  /** The first of as many as were offered. */
  readonly fencingToken: number;
  /**
   * Whether no connection has broken since that attempt. Otherwise the grant may come from a server that no longer
   * knows it.
   */
  readonly isTrusted: boolean;
}

/** One attempt of a process that waits. */
export interface QueueingRequest extends AcquireRequest {
  /** Stores that cannot grant keys ignore it. */
  readonly offer?: Offer | undefined;
  /** Milliseconds until the process polls again; `undefined` if it can be woken. */
  readonly nextPollInMs: number | undefined;
}

/** Asks whether this process may keep the key for another turn. */
export interface RenewQuantumRequest {
  readonly key: string;
  readonly value: string;
  /** Milliseconds. */
  readonly ttl: number;
  readonly tokens: number;
  /**
   * How long the turn would last, in ms. A process that polls and comes within that time counts as waiting. -1: the
   * process keeps the key, whoever waits.
   */
  readonly lookaheadMs: number;
  /** Every new token is at least this. */
  readonly minToken?: number;
}

/** The client has sent the command more than once, so a copy of it may still arrive. */
interface Sent {
  readonly isResent?: boolean;
}

export interface TakenOutcome extends Sent {
  readonly status: 'taken';
  /** Milliseconds until the holder's lease ends, `Infinity` without an expiry. */
  readonly remaining: number;
  /** Whether the holder wakes the queue when it releases the key. Programs without this package do not. */
  readonly holderWakesQueue: boolean;
  /** Only from one server of a quorum: the value that the key holds. */
  readonly holder?: string;
  /** Only from a quorum: some servers granted the key. Other processes may have failed in the same way. */
  readonly isSplit?: boolean;
  /** Only from a quorum: no value was found on a majority of the servers, so perhaps nobody holds the key. */
  readonly tie?: Tie | undefined;
}

/** What an attempt has learned about a key that no value was seen to hold on a majority. */
export interface Tie {
  /** The values that have a majority if the servers that did not reply store them too. */
  readonly suspects: readonly string[];
  /** Whether this process should retry first. Processes that got the same replies agree on one favourite. */
  readonly isFavourite: boolean;
}

/** `lasts`: for how many ms, if that is not the `ttl`. */
interface AcquiredOutcome extends Sent {
  readonly status: 'acquired';
  readonly fencingToken: number;
  readonly lasts?: number;
}

export type AcquireOutcome = AcquiredOutcome | TakenOutcome;

/** `left`: how many ms the lease lasted before. */
export type ReplaceOutcome =
  | { readonly status: 'replaced'; readonly fencingToken: number; readonly left: number }
  | { readonly status: 'free' }
  | TakenOutcome;

export type RenewQuantumOutcome =
  | { readonly status: 'kept'; readonly fencingToken: number }
  /** Another process waits. Nothing has changed. */
  | { readonly status: 'wanted' }
  | { readonly status: 'expired' }
  | { readonly status: 'stolen' };

/**
 * - `resent`: renewed, by a command that was sent twice and may be executed once more.
 * - `longer`: renewed, but the lease lasts at least about a second longer than the `ttl`. Either a longer renewal was
 *   executed before, or the clock of the server was set back. Never the outcome of a renewal that `shortens`.
 */
export type RenewOutcome = 'renewed' | 'resent' | 'longer' | 'expired' | 'stolen';

/** What a process tells a server of a quorum. */
export interface IdentifyRequest {
  readonly nodeId?: string;
  /** Milliseconds. */
  readonly quarantineMs?: number;
  /** Milliseconds: no lease of the process is longer. */
  readonly longestTtl: number;
}

/** What a server of a quorum knows about itself. */
export interface QuorumMember {
  readonly nodeId: string;
  /** Milliseconds: the longest that any process has named. */
  readonly longestTtl: number;
}

/** What a key holds. `ttl`: in milliseconds, `Infinity` without an expiry. */
export interface StoredLock {
  readonly value: string;
  readonly ttl: number;
  /** How many processes wait in the queue. */
  readonly processes: number;
  /** The last fencing token of the key, in microseconds since 1970; `undefined` if the store has forgotten it. */
  readonly lastToken: number | undefined;
  /** Whether its only holder has released it, and the key stays taken. */
  readonly isReleased?: boolean | undefined;
}
