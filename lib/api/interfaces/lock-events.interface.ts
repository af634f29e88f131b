import type { LockBackendError } from '../errors/lock-backend.error.js';
import type { LockLostError, LockLostReason } from '../errors/lock-lost.error.js';
import type { LockNotAcquiredError } from '../errors/lock-not-acquired.error.js';
import type { JobSkipReason } from './job.interface.js';
import type { Lock } from './lock.interface.js';

/**
 * How a caller got its lock. There may be more ways in the future.
 *
 * - `asked`: its process sent an attempt to Redis, and the key was free.
 * - `woken`: its process waited, was woken by a release, and tried again.
 * - `granted`: its process waited, and a release in another process gave it the lock.
 * - `local`: another caller in the same process passed the lock on, without a Redis command.
 *
 * @publicApi
 */
export type LockHandOver = 'asked' | 'woken' | 'granted' | 'local';

/**
 * The lock service that a message comes from.
 *
 * @publicApi
 */
export interface LockServiceMessage {
  /** The `name` of the module, if it has one. */
  readonly service: string | undefined;
}

/**
 * The lock that a message is about.
 *
 * @publicApi
 */
export interface LockMessage extends LockServiceMessage {
  /** The name of the lock in metrics: the `label` option, or its default in `@WithLock()`. */
  readonly label: string | undefined;
  /**
   * The keys, sorted, without the module's prefix. Do not use them as metric labels: there may be any number of them,
   * and they often contain personal data.
   */
  readonly keys: readonly string[];
}

/**
 * A caller requests a lock. All tracing channel events for one call share the same object.
 *
 * @publicApi
 */
export interface LockAcquireMessage extends LockMessage {
  /**
   * The lock, in `asyncStart` and `asyncEnd`, if the caller got it. With `reentry: 'share'`, it may have been held
   * already.
   */
  readonly result?: Lock;
  /** Why the caller got no lock, in `error`, `asyncStart` and `asyncEnd`. */
  readonly error?: unknown;
}

/**
 * A caller got a lock. The `keys` array identifies the holder: all messages about it share the same object, and so does
 * its `Lock`.
 *
 * @publicApi
 */
export interface LockHeldMessage extends LockMessage {
  /** The `fencingToken` of the lock. A lock on another server may have the same token. */
  readonly fencingToken: number;
  /** Milliseconds that the caller waited. */
  readonly waitedMs: number;
  /** How the caller got the lock. */
  readonly handOver: LockHandOver;
}

/**
 * A holder released its lock. The message is published before the Redis command is sent. If the lock turns out to be
 * lost, `lost` follows.
 *
 * @publicApi
 */
export interface LockReleasedMessage extends LockHeldMessage {
  /** Milliseconds that the caller held the lock. */
  readonly heldMs: number;
}

/**
 * A lock was lost before its holder released it.
 *
 * @publicApi
 */
export interface LockLostMessage extends LockReleasedMessage {
  /** Why. */
  readonly reason: LockLostReason;
  /** The reason with which `lock.signal` aborts. */
  readonly error: LockLostError;
}

/**
 * A caller did not get a lock, because others held it until `wait` elapsed.
 *
 * @publicApi
 */
export interface LockBusyMessage extends LockMessage {
  /** Milliseconds that the caller waited. */
  readonly waitedMs: number;
  /** The error that the caller got, unless it called `tryAcquire()`. */
  readonly error: LockNotAcquiredError;
}

/**
 * Why a caller was refused:
 *
 * - `backend`: Redis could not be reached, or the command failed.
 * - `closed`: the app is shutting down.
 * - `queueFull`: `maxWaiters` callers are already waiting.
 * - `reentry`: the caller already holds the key.
 * - `aborted`: the call's `signal` aborted.
 *
 * @publicApi
 */
export type LockRefusedReason = 'backend' | 'closed' | 'queueFull' | 'reentry' | 'aborted';

/**
 * A caller did not get a lock, for a reason other than contention.
 *
 * @publicApi
 */
export interface LockRefusedMessage extends LockMessage {
  /** Milliseconds that the caller waited. */
  readonly waitedMs: number;
  /** Why. */
  readonly reason: LockRefusedReason;
  /** The error that the caller got. */
  readonly error: unknown;
}

/**
 * A method under `@WithLock()` did not run, because an option is `'skip'`.
 *
 * @publicApi
 */
export interface LockSkippedMessage extends LockMessage {
  /** Class and method, such as `Reports.nightly`. */
  readonly target: string;
  /** Others held the lock (`busy`), Redis failed (`backend`), or the app is shutting down (`closed`). */
  readonly reason: 'busy' | 'backend' | 'closed';
}

/**
 * A method under `@WithLock()` runs without its lock, because of `onBackendError: 'run'`.
 *
 * @publicApi
 */
export interface LockUnprotectedMessage extends LockMessage {
  /** Class and method, such as `Reports.nightly`. */
  readonly target: string;
  /** Why there is no lock. */
  readonly error: LockBackendError;
}

/**
 * The connection to Redis failed, or is back.
 *
 * @publicApi
 */
export interface LockBackendMessage extends LockServiceMessage {
  /** The quorum server, such as `'1 of 3'`. */
  readonly server: string | undefined;
  /** Why it failed; `undefined` when it is back. */
  readonly error: Error | undefined;
}

/**
 * The server refuses `SUBSCRIBE` or `PUBLISH`, so waiting callers have to poll.
 *
 * @publicApi
 */
export interface LockWakeUpsMessage extends LockServiceMessage {
  /** The server's refusal. */
  readonly error: Error;
}

/**
 * The outcome of a job's tick, or of a manual call.
 *
 * @publicApi
 */
export interface LockJobMessage extends LockServiceMessage {
  /** The name of the job. */
  readonly job: string;
  /** The name of the job in metrics: the `label` option, or else its name. */
  readonly label: string;
  /**
   * - `succeeded`, `failed`: this replica has run the job. A run that reaches its `maxHold` has failed.
   * - `interrupted`: a run has lost its lock. If its process died, the replica that detects it sends the message.
   * - `skipped`: this replica leaves the tick to the others, or a manual call has not run.
   * - `missed`: the tick has not run, as far as this replica can tell.
   */
  readonly outcome: 'succeeded' | 'failed' | 'interrupted' | 'skipped' | 'missed';
  /** The tick, or the time of a manual call, in milliseconds since 1970. */
  readonly due: number;
  /** For `skipped` and `missed`: why. `down`: the job's record shows that no replica ran the ticks from `due` on. */
  readonly reason?: JobSkipReason | 'down' | undefined;
  /** For `missed` with the reason `overlap`: set if Redis has shown that the job is paused. */
  readonly isPaused?: true | undefined;
  /** For a run: 1 for the first run of a tick, incremented for each repeat. */
  readonly attempt?: number | undefined;
  /** For a run whose end is known: how long it took, in milliseconds. */
  readonly durationMs?: number | undefined;
  /** What the job threw, or its lock error. */
  readonly error?: unknown;
}

/**
 * The channels of Node's `diagnostics_channel`, with the type of their messages.
 *
 * @publicApi
 */
export interface LockChannels {
  /** A tracing channel: a caller requests a lock. */
  readonly 'nestjs-redis-lock:acquire': LockAcquireMessage;
  /** A caller got a lock. */
  readonly 'nestjs-redis-lock:held': LockHeldMessage;
  /** A holder released its lock. */
  readonly 'nestjs-redis-lock:released': LockReleasedMessage;
  /** A lock was lost before its holder released it. */
  readonly 'nestjs-redis-lock:lost': LockLostMessage;
  /** A caller did not get a lock, because others held it. */
  readonly 'nestjs-redis-lock:busy': LockBusyMessage;
  /** A caller did not get a lock for another reason. */
  readonly 'nestjs-redis-lock:refused': LockRefusedMessage;
  /** A method did not run. */
  readonly 'nestjs-redis-lock:skipped': LockSkippedMessage;
  /** A method runs without its lock. */
  readonly 'nestjs-redis-lock:unprotected': LockUnprotectedMessage;
  /** The outcome of a job's tick, or of a manual call. */
  readonly 'nestjs-redis-lock:job': LockJobMessage;
  /** This process passed a lock on to another process, although its own callers are also waiting. */
  readonly 'nestjs-redis-lock:relayed': LockMessage;
  /** The connection to Redis failed. */
  readonly 'nestjs-redis-lock:backend-down': LockBackendMessage;
  /** The connection to Redis is back. */
  readonly 'nestjs-redis-lock:backend-up': LockBackendMessage;
  /** The server refuses `SUBSCRIBE` or `PUBLISH`. */
  readonly 'nestjs-redis-lock:wake-ups-refused': LockWakeUpsMessage;
}

/**
 * The `type` of an event: the name of its channel, without `nestjs-redis-lock:`. There may be more in the future.
 *
 * @publicApi
 */
export type LockEventType = Exclude<
  keyof LockChannels extends `nestjs-redis-lock:${infer Type}` ? Type : never,
  'acquire'
>;

/**
 * What `RedisLockService.events$` emits: the message of a channel, with its `type`.
 *
 * @typeParam Type - narrows the union, as in `LockEvent<'lost'>`.
 * @publicApi
 */
export type LockEvent<Type extends LockEventType = LockEventType> = Type extends unknown
  ? LockChannels[`nestjs-redis-lock:${Type}`] & {
      /** Which kind of event this is. */
      readonly type: Type;
    }
  : never;
