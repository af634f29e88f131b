import { LockNotAcquiredError } from '../../../../lib/api/errors/lock-not-acquired.error.js';
import { RedisLockError } from '../../../../lib/api/errors/redis-lock.error.js';
import type { LockHandle } from '../../../../lib/locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../../../lib/locks/engine/lock-engine.js';
import { DEFAULT_OPTIONS } from '../../../../lib/locks/options/lock-options.js';
import { CancellationToken } from '../../../../lib/util/cancellation-token.js';
import type { Holding, Waiting } from '../watchers/watched.js';
import { BaseCaller, type BaseCallerInit } from './base-caller.js';
import type { HandOffs } from './hand-offs.js';
import { ALONE, drawPermits, type Sharing } from './sharing.js';

export const KEYS = ['a', 'b'] as const;
/** On average, this many callers per process ask for several keys in one call. */
const SEVERAL = 0.45;
export const LONGEST_EXTENSION = 1_500;

/** Longer than any round trip over a good connection. */
const LONG_WAIT_MS = 500;

/** One release in this many does not wait for its reply (`release: 'sent'`). */
const SENT_EVERY = 3;

/** One call in this many has a client that hangs up. */
const HANGS_UP_EVERY = 7;

const EXPECTED = new Set(['LOCK_NOT_ACQUIRED', 'LOCK_BACKEND', 'LOCK_QUEUE_FULL']);

export interface CallerInit extends BaseCallerInit {
  readonly sharing?: Sharing;
  readonly handOffs?: HandOffs | undefined;
  /** How often the caller wants several keys, from 0 to 1. Default: `SEVERAL` divided by the callers per process. */
  readonly several?: number | undefined;
}

/** A caller that uses everything the library offers. */
export class Caller extends BaseCaller<CallerInit> {
  #turns = 0;

  protected async spendTime(): Promise<void> {
    const { process, until, weather } = this.init;
    await process.sleep(this.upTo(300));
    while (process.time.now() < until) {
      if (!(await this.#takeTurn())) break;
      if (this.chance(0.6)) await process.sleep(this.upTo(400));
      const { beat } = weather;
      if (beat !== undefined) await process.sleep(beat - (process.time.now() % beat));
    }
  }

  /** Resolves with `false` if the engine is closed. */
  async #takeTurn(): Promise<boolean> {
    const { process, watcher, log, handOffs } = this.init;
    const job = handOffs?.receive();
    const keys = job === undefined ? this.#keys() : ([job.key] as const);
    const controller = new AbortController();
    const hangUp = this.#turns % HANGS_UP_EVERY === 1 ? new CancellationToken() : undefined;
    const signal = hangUp === undefined ? controller.signal : new CancellationToken(hangUp);
    const terms = { ...this.#shared(this.#terms(signal), keys), ...job?.terms };
    const waiting = watcher.startWait({
      process,
      what: `acquire ${keys.join()}`,
      limit: this.#limitFor(terms, keys),
      key: keys.length === 1 ? keys[0] : undefined,
      keys,
      wait: terms.wait,
      ttl: terms.ttl,
      permits: terms.permits,
    });
    const endWait = (): void => watcher.endWait(waiting);
    if (hangUp !== undefined) this.#hangUpLater(hangUp, keys[0]);
    else if (this.chance(0.2)) this.#abortLater(controller, waiting, keys.length > 1 || job !== undefined);
    log?.(
      process.name,
      `wants ${keys.join()} ttl ${terms.ttl} wait ${terms.wait}${terms.renew ? '' : ' without renewal'}${terms.minHold ? ` minHold ${terms.minHold}` : ''}${terms.permits === 1 ? '' : ` permits ${terms.permits}`}${job === undefined ? '' : ' with a ticket'}`,
    );
    handOffs?.watch.onTry(process, keys[0], terms);
    try {
      const lock = await this.init.engine.acquire(keys, terms);
      endWait();
      await this.#hold(watcher.onAcquired(process, lock, terms));
    } catch (error) {
      watcher.onRejected(waiting, error);
      endWait();
      log?.(process.name, `rejected: ${String(error)}`);
      if (isBackendError(error) && hadTimeForReply(terms, keys)) watcher.onBackendError(waiting, error);
      if (error instanceof RedisLockError && error.code === 'LOCK_CLOSED') return false;
      const isExpected =
        error instanceof RedisLockError ? EXPECTED.has(error.code) : error === controller.signal.reason;
      if (!isExpected) watcher.report('no crash', `${process.name} acquire rejects with ${String(error)}`);
    }
    return true;
  }

  async #hold(holding: Holding): Promise<void> {
    const { process, watcher, log, weather } = this.init;
    const { lock, terms } = holding;
    log?.(
      process.name,
      `has ${lock.keys.join()} by token ${lock.fencingToken}${lock.isContinued ? ', continued' : ''}${lock.isHeld ? '' : ', lost already'}`,
    );
    const isLong = this.chance(0.4);
    for (let step = Math.floor(this.upTo(weather.steps)); step > 0; step -= 1) {
      watcher.checkIsHeld(holding);
      // Sometimes send two extensions at once, because one may overtake the other.
      if (!weather.isGentle && this.chance(weather.extensions)) await this.#extend(holding, this.chance(0.3) ? 2 : 1);
      await process.sleep(this.upTo(isLong ? weather.holds : 20));
    }
    watcher.checkIsHeld(holding);
    const endsByItself = !terms.renew || terms.maxHold !== undefined;
    if (!weather.isGentle && endsByItself && this.chance(0.3)) return log?.(process.name, 'does not release it');
    const { handOffs } = this.init;
    const isDone = handOffs !== undefined && (await this.#handOff(holding, handOffs));
    if (!isDone) await this.#release(holding);
  }

  /** Resolves with `false` if the caller still has its lock. */
  async #handOff(holding: Holding, handOffs: HandOffs): Promise<boolean> {
    const { process, watcher, log } = this.init;
    const { lock, terms } = holding;
    if (lock.keys.length > 1 || terms.permits !== 1 || !this.chance(handOffs.chance)) return false;
    const since = process.time.now();
    const ttl = this.chance(0.2) ? undefined : this.#drawExtensionTtl();
    log?.(process.name, `hands ${lock.key} of token ${lock.fencingToken} off for ${ttl ?? terms.ttl}`);
    const waiting = watcher.startWait({ process, what: 'hand off', limit: this.init.commandTimeout });
    holding.isHandedOff = true;
    const ticket = await lock.handOff(ttl).catch((error: unknown) => this.#expectBackendError(waiting, error));
    watcher.endWait(waiting);
    if (ticket === undefined) {
      // The call failed and changed nothing, so the caller still relies on its lock.
      holding.isHandedOff = false;
      return false;
    }
    handOffs.send(holding, { ticket, ttl: ttl ?? terms.ttl, since });
    watcher.onReleased(holding);
    return true;
  }

  async #release(holding: Holding): Promise<void> {
    const { process, watcher, log } = this.init;
    const { lock, terms } = holding;
    const waiting = watcher.startWait({ process, what: 'release', limit: this.init.commandTimeout * lock.keys.length });
    log?.(process.name, `releases ${lock.keys.join()} of token ${lock.fencingToken}`);
    const outcome = terms.release === 'sent' ? lock.releaseAfterCall() : lock.release();
    if (lock.isHeld) watcher.report('exclusion', `${process.name} holds ${lock.key} after its release`);
    watcher.onReleased(holding);
    await outcome?.catch((error: unknown) => this.#expectBackendError(waiting, error));
    watcher.endWait(waiting);
  }

  async #extend(holding: Holding, times: number): Promise<void> {
    const before = holding.ttl;
    const calls = Array.from({ length: times }, () => {
      const ttl = this.#drawExtensionTtl();
      holding.ttl = Math.max(holding.ttl, ttl);
      return this.#extendTo(holding.lock, ttl);
    });
    const ttls = (await Promise.all(calls)).filter((ttl) => ttl !== undefined);
    // If every extension failed, the lock keeps its previous `ttl`.
    holding.ttl = ttls.length === 0 ? before : Math.max(...ttls);
  }

  /** Resolves with the new `ttl`, or with `undefined` if the extension fails. */
  async #extendTo(lock: LockHandle, ttl: number): Promise<number | undefined> {
    const { process, watcher, log } = this.init;
    log?.(process.name, `extends ${lock.keys.join()} to ${ttl}`);
    const waiting = watcher.startWait({ process, what: 'extend', limit: this.init.commandTimeout });
    const extended = lock.extend(ttl).then(() => ttl);
    const outcome = await extended.catch((error: unknown) => this.#expectBackendError(waiting, error));
    watcher.endWait(waiting);
    return outcome;
  }

  #expectBackendError(waiting: Waiting, error: unknown): undefined {
    const { process, watcher } = this.init;
    if (isBackendError(error)) watcher.onBackendError(waiting, error);
    const isExpected = error instanceof RedisLockError && ['LOCK_BACKEND', 'LOCK_LOST'].includes(error.code);
    if (!isExpected) watcher.report('no crash', `${process.name} ${waiting.what} rejects with ${String(error)}`);
  }

  #keys(): readonly [string, ...string[]] {
    const { weather, several = SEVERAL / weather.callers } = this.init;
    if (this.chance(several)) return KEYS;
    return [this.chance(0.75) ? 'a' : 'b'];
  }

  /** How long `acquire()` may take. An attempt sends a command per key, and one more with several keys or a ticket. */
  #limitFor({ wait, ticket }: AcquireOptions, { length }: readonly string[]): number {
    const commands = length === 1 && ticket === undefined ? 1 : length + 1;
    return Math.max(wait, this.init.commandTimeout * commands);
  }

  #terms(signal: AcquireOptions['signal']): AcquireOptions {
    const waits = [0, 1 + Math.floor(this.upTo(200)), LONG_WAIT_MS + Math.floor(this.upTo(3_500)), Infinity];
    const { triesOnce } = this.init.weather;
    this.#turns += 1;
    const terms: AcquireOptions = {
      ...DEFAULT_OPTIONS,
      signal,
      wait: triesOnce !== undefined && this.chance(triesOnce) ? 0 : this.one(waits),
      ttl: this.one(this.init.weather.ttls),
      release: this.#turns % SENT_EVERY === 0 ? 'sent' : 'confirmed',
    };
    if (this.init.weather.isGentle) return terms;
    return {
      ...terms,
      renew: this.chance(0.75),
      maxHold: this.chance(0.1) ? 50 + Math.floor(this.upTo(500)) : undefined,
      minHold: this.chance(this.init.weather.keeps) ? 50 + Math.floor(this.upTo(500)) : 0,
      metadata: this.chance(0.1) ? 'about it' : undefined,
    };
  }

  /** Only a single key can be shared, and readers cannot have a `minHold`. */
  #shared(terms: AcquireOptions, keys: readonly string[]): AcquireOptions {
    const { sharing = ALONE, random } = this.init;
    const permits = keys.length === 1 ? drawPermits(sharing, random) : 1;
    return { ...terms, permits, minHold: permits === Infinity ? 0 : terms.minHold };
  }

  #abortLater(controller: AbortController, waiting: Waiting, isAwaited: boolean): void {
    const { process, log, watcher } = this.init;
    void process.sleep(this.upTo(150)).then(() => {
      log?.(process.name, 'a caller aborts');
      controller.abort(new Error('enough'));
      // With several keys or a ticket, an aborted call still waits for the reply to its last command.
      watcher.shortenWait(waiting, isAwaited ? this.init.commandTimeout : 0);
    });
  }

  /** A hang-up must only end a wait for a holder. So the watcher judges it like a refusal. */
  #hangUpLater(hangUp: CancellationToken, key: string): void {
    const { process, log } = this.init;
    void process.sleep(this.upTo(this.chance(0.5) ? 5 : 150)).then(() => {
      log?.(process.name, 'a client hangs up');
      hangUp.cancel(new LockNotAcquiredError({ key, waitedMs: 0, retryAfterMs: undefined }));
    });
  }

  #drawExtensionTtl(): number {
    const { extendsTo = LONGEST_EXTENSION } = this.init.weather;
    return 100 + Math.floor(this.upTo(extendsTo - 100));
  }
}

function isBackendError(error: unknown): boolean {
  return error instanceof RedisLockError && error.code === 'LOCK_BACKEND';
}

/**
 * Whether the call had time to get a reply, so that a Redis error needs a real failure as its cause. A `wait` may be
 * shorter than a round trip, or may run out between two keys.
 */
function hadTimeForReply({ wait }: AcquireOptions, keys: readonly string[]): boolean {
  return wait === 0 || (keys.length === 1 && wait >= LONG_WAIT_MS);
}
