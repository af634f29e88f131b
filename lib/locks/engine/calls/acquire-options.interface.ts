import type { Transaction } from '../context/transaction.interface.js';
import type { HoldOptions } from '../holder/hold-options.interface.js';
import type { LockHandle } from '../holder/lock-handle.js';
import type { WaitOptions } from '../queue/wait-request.js';

/** The keys of one call, sorted and distinct. */
export type Keys = readonly [string, ...string[]];

/** Validated options with all defaults. */
export interface AcquireOptions extends WaitOptions, HoldOptions {
  readonly minHold: number;
  readonly reentry: 'fail' | 'share' | 'wait';
  /** The ticket of a lock that another caller has handed off. */
  readonly ticket: string | undefined;
  /** The open transactions among the arguments of a locked method. */
  readonly transactions?: readonly Transaction[] | undefined;
  /**
   * A database library's transaction object, in addition to those that are found automatically. `false` means that no
   * transaction may keep the lock.
   */
  readonly transaction?: object | false | undefined;
  /** True if the caller handles an event, whatever its `wait`. */
  readonly isListener?: boolean | undefined;
  /** The keys for the values that a handler's pipes have produced. They are another spelling of the call's keys. */
  readonly convertedKeys?: readonly string[] | undefined;
  /** True if the key is the name of a job or a leader, which has fewer spellings than a key with values. */
  readonly isName?: boolean;
  /** True if none of the app's work runs under the lock. It then has no other spelling, and ignores transactions. */
  readonly isInternal?: boolean;
  /** Set for a listener that waits without a time limit: see listener-waits.ts. */
  readonly asListener?: ListenerLimits | undefined;
}

/** The lock algorithm: gets the keys from the store, just as they are written. */
export type AcquireKeys = (keys: Keys, options: AcquireOptions) => Promise<LockHandle>;

export interface ListenerLimits {
  /** Whether the listener waits for a key that its caller holds, instead of failing at once. */
  readonly waitsForCaller: boolean;
  /** The `wait` that the app has configured. No limit of the library ends the wait earlier. */
  readonly minWait?: number;
}
