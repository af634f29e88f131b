import { RedisLockError } from '../../../../lib/api/errors/redis-lock.error.js';
import type { Keys } from '../../../../lib/locks/engine/calls/acquire-options.interface.js';
import type { LockHandle } from '../../../../lib/locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../../../lib/locks/engine/lock-engine.js';
import { runHolding } from '../../../../lib/locks/engine/scope/async-scope.js';
import { EXCLUSIVE, READERS } from '../../../../lib/locks/engine/store/permits.js';
import { DEFAULT_OPTIONS } from '../../../../lib/locks/options/lock-options.js';
import { canonicalOf, NestedCall } from '../watchers/nested-call.js';
import type { NestingWatch } from '../watchers/nesting-watch.js';
import { BaseCaller, type BaseCallerInit } from './base-caller.js';
import { runAfterStart, runInside } from './simulated-finder.js';
import { SimulatedTransaction, WAYS_TO_KNOW } from './simulated-transaction.js';

/** Only these callers use these keys. The upper-case keys are second spellings. */
export const NESTING_KEYS = ['c', 'd', 'C', 'D'] as const;

const MAX_DEPTH = 4;
const TICKET_MS = 300;

export interface NestingCallerInit extends BaseCallerInit {
  readonly watch: NestingWatch;
  /** Whether calls may be readers, or have permits. */
  readonly mayShare: boolean;
  /** The tickets on their way to the next caller of any process. `undefined` if this world has no hand-offs. */
  readonly tickets: { readonly key: string; readonly ticket: string }[] | undefined;
}

/** Where in the app's code a call is made. */
type Place = Pick<NestedCall, 'parent' | 'transaction'>;

/** A caller that makes inner calls with `reentry: 'share'`, spells its keys in two ways, and uses transactions. */
export class NestingCaller extends BaseCaller<NestingCallerInit> {
  readonly #unawaited: Promise<void>[] = [];
  #isClosed = false;

  protected async spendTime(): Promise<void> {
    const { process, until } = this.init;
    while (process.time.now() < until && !this.#isClosed) {
      await process.sleep(this.upTo(400));
      await (this.chance(0.3) ? this.#transact(undefined) : this.#call({ parent: undefined, transaction: undefined }));
      while (this.#unawaited.length > 0) await this.#unawaited.pop();
    }
    // A ticket that nobody uses has to expire before the world checks what is left.
    await process.sleep(2 * TICKET_MS);
  }

  #transact(parent: NestedCall | undefined): Promise<void> {
    const { process, log } = this.init;
    const knownBy = this.one(WAYS_TO_KNOW);
    const transaction = new SimulatedTransaction(`T${process.time.now().toFixed(0)}`, {
      knownBy,
      usesSnapshot: this.chance(0.4),
      // Such a transaction would keep its siblings' locks too, because nothing shows that they have not written.
      mayHaveUncountedWrites: knownBy !== 'start and argument' && this.chance(0.15),
    });
    log?.(process.name, `begins ${transaction.name}: ${JSON.stringify(transaction.traits)}`);

    const run = (): Promise<void> => this.#runTransaction(transaction, parent);
    switch (knownBy) {
      case 'argument':
        return run();
      case 'callback':
        return runInside(transaction, run);
      case 'start':
      case 'start and argument':
        return runAfterStart(transaction, run);
    }
  }

  async #runTransaction(transaction: SimulatedTransaction, parent: NestedCall | undefined): Promise<void> {
    const { process, watch, log } = this.init;
    // Siblings inherit the start, but are not in the transaction. Only the argument tells them from the calls that are.
    const hasSiblings = transaction.traits.knownBy === 'start and argument';
    for (let rounds = this.one([1, 2, 3]); rounds > 0; rounds -= 1) {
      if (this.chance(0.15)) watch.query(transaction, parent);
      if (hasSiblings) this.#unawaited.push(this.#callInParallel({ parent, transaction: undefined }));
      await this.#callInParallel({ parent, transaction });
      await process.sleep(this.upTo(60));
    }
    log?.(process.name, `ends ${transaction.name}`);
    transaction.end();
  }

  /** Some of the calls are not awaited. Those may even begin after their outer call or transaction has ended. */
  async #callInParallel(place: Place): Promise<void> {
    const calls = Array.from({ length: this.one(place.parent?.depth === 1 ? [1, 2, 3, 4] : [1, 2]) }, async () => {
      if (this.chance(0.3)) await this.init.process.sleep(this.upTo(40));
      await this.#call(place);
    });
    const awaited = calls.filter(() => this.chance(0.7));
    this.#unawaited.push(...calls);
    await Promise.all(awaited);
  }

  async #call({ parent, transaction: given }: Place): Promise<void> {
    const { process, engine, watch, tickets } = this.init;
    const transaction = given?.isOpen === true ? given : undefined;
    const job = parent === undefined && transaction === undefined ? tickets?.pop() : undefined;
    const keys = job === undefined ? this.#keys(parent) : ([this.#spell(job.key)] as const);
    const controller = new AbortController();
    const terms = { ...this.#terms(keys, { parent, transaction }), signal: controller.signal };
    if (job !== undefined) Object.assign(terms, { ticket: job.ticket, permits: EXCLUSIVE });

    const call = new NestedCall(process, keys, terms, parent, transaction);
    if (this.chance(0.15)) {
      void process.sleep(this.upTo(80)).then(() => {
        call.abortedAt = process.clock.now();
        controller.abort(new Error('enough'));
      });
    }
    const lock = await watch
      .acquire(call, async () => engine.acquire(keys, terms))
      .catch((error: unknown) => {
        this.#isClosed ||= error instanceof RedisLockError && error.code === 'LOCK_CLOSED';
      });
    if (lock === undefined) return;

    const hasInnerCalls = call.depth < MAX_DEPTH && this.chance(call.depth === 1 && !transaction ? 0.7 : 0.35);
    await runHolding(lock, async () => this.#work(call, hasInnerCalls));
    const mayHandOff = !hasInnerCalls && !parent && !given && keys.length === 1 && terms.permits === EXCLUSIVE;
    await watch.release(call, async () => {
      if (mayHandOff && this.chance(0.7)) await this.#handOff(lock);
      await lock.releaseAfterCall();
    });
  }

  async #work(call: NestedCall, hasInnerCalls: boolean): Promise<void> {
    const { process, watch } = this.init;
    const { transaction } = call;
    if (this.chance(0.8)) await process.sleep(this.upTo(this.chance(0.1) ? 300 : 30));
    if (transaction?.isOpen === true && this.chance(0.7)) watch.query(transaction, call);
    if (!hasInnerCalls) return;

    if (transaction === undefined && this.chance(0.2)) this.#unawaited.push(this.#transact(call));
    do await this.#callInParallel({ parent: call, transaction });
    while (this.chance(0.2));
  }

  async #handOff(lock: LockHandle): Promise<void> {
    const { tickets, process, watcher, log } = this.init;
    try {
      if (tickets === undefined) return;
      const ticket = await lock.handOff(TICKET_MS);
      log?.(process.name, `hands ${lock.key} off`);
      tickets.push({ key: lock.key, ticket });
    } catch (error) {
      const isExpected = error instanceof RedisLockError && ['LOCK_BACKEND', 'LOCK_LOST'].includes(error.code);
      if (!isExpected) watcher.report('no crash', `${process.name} hand-off rejects with ${String(error)}`);
    }
  }

  /** An inner call mostly wants some keys of its outer call, and sometimes of the outermost one. */
  #keys(parent: NestedCall | undefined): Keys {
    const outer = this.chance(0.8) ? parent : parent?.ancestors.at(-1);
    const choice = outer?.keys ?? ['c', 'd'];
    const isSingle = (parent?.terms.permits ?? EXCLUSIVE) !== EXCLUSIVE || this.chance(0.65);
    const keys = isSingle ? [this.one(choice)] : choice;
    const respells = outer === undefined || this.chance(0.25);
    return keys.map((key) => (respells ? this.#spell(key) : key)).sort() as unknown as Keys;
  }

  #spell(key: string): string {
    return this.chance(0.35) ? key.toUpperCase() : canonicalOf(key);
  }

  #terms(keys: Keys, { parent, transaction }: Place): AcquireOptions {
    const { weather, mayShare } = this.init;
    // Callers that hold one key and want another may deadlock, so they need a time limit.
    const outers = parent === undefined ? [] : [parent, ...parent.ancestors];
    const cannotDeadlock = !transaction && outers.every((outer) => keys.every((key) => outer.keys.includes(key)));
    const waits = [0, 1 + Math.floor(this.upTo(60)), 100 + Math.floor(this.upTo(900))];
    // Only an exclusive holder can share its lock with calls of another kind.
    const outerPermits = parent?.terms.permits ?? EXCLUSIVE;
    const isFree = mayShare && keys.length === 1 && outerPermits === EXCLUSIVE;
    return {
      ...DEFAULT_OPTIONS,
      reentry: 'share',
      wait: this.one([...waits, cannotDeadlock ? Infinity : 1_000]),
      ttl: this.one(weather.ttls),
      permits: isFree ? this.one([EXCLUSIVE, EXCLUSIVE, EXCLUSIVE, READERS, READERS, 2]) : outerPermits,
      release: this.one(['sent', 'confirmed'] as const),
      renew: weather.isGentle || this.chance(0.85),
      maxHold: !weather.isGentle && this.chance(0.1) ? 50 + Math.floor(this.upTo(300)) : undefined,
      transactions: transaction?.isPassed === true ? [transaction] : undefined,
    };
  }
}
