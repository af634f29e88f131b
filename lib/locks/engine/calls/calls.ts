import { LockNotAcquiredError } from '../../../api/errors/lock-not-acquired.error.js';
import { LockReentryError } from '../../../api/errors/lock-reentry.error.js';
import { RedisLockError } from '../../../api/errors/redis-lock.error.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { TransactionFinder } from '../context/transaction.interface.js';
import { join } from '../holder/joined-lock.js';
import { checkSharing } from '../holder/lock-checks.js';
import type { LockHandle } from '../holder/lock-handle.js';
import { checkTicket } from '../holder/ticket.js';
import { arrivalBehindOthers } from '../scope/arrival.js';
import { lockInScope, locksInScope } from '../scope/async-scope.js';
import { currentRequest } from '../scope/client-request.js';
import { ManualHolder } from '../scope/manual-holder.js';
import { observeWait } from '../scope/wait-observer.js';
import { EXCLUSIVE } from '../store/permits.js';
import type { AcquireKeys, AcquireOptions, Keys } from './acquire-options.interface.js';
import { ListenerWaits } from './listener-waits.js';
import { LockAssembler, type AssemblyRequest } from './lock-assembler.js';
import { nameHeldLocks, useWrittenKey } from './refusal-details.js';
import { spellingGroupsOf, type OtherSpellings } from './spellings.js';
import { CallTransactions } from './transactions/call-transactions.js';
import { commitTerms, commitTermsOf } from './transactions/commit-guard.js';
import { DeadlockDetector } from './transactions/deadlock-detector.js';
import { TransactionKeeper } from './transactions/transaction-keeper.js';

/** What the app knows about its keys and transactions. */
export interface CallRules {
  /** Default: each key has one spelling. */
  readonly otherSpellingsOf?: OtherSpellings | undefined;
  /** Default: the app has no transactions but those in a call's `transactions`. */
  readonly transactionFinder?: TransactionFinder | undefined;
}

export type TransactionOptions = Pick<AcquireOptions, 'transactions' | 'transaction'>;

type Parts = Omit<AssemblyRequest, 'keys' | 'options'>;

const NO_LOCKS: readonly LockHandle[] = [];
const NO_KEYS: readonly string[] = [];

/**
 * Prepares each call for the lock algorithm, based on its async context: the outer locks, the open transactions and the
 * current request. It reaches the lock algorithm only through `acquireKeys`.
 *
 * Most calls need their keys and nothing else. `LockAssembler` serves the others.
 */
export class Calls {
  readonly otherSpellingsOf: OtherSpellings;
  readonly #context: EngineContext;
  readonly #acquireKeys: AcquireKeys;
  readonly #transactionFinder: TransactionFinder | undefined;
  readonly #keeper = new TransactionKeeper();
  readonly #assembler: LockAssembler;
  readonly #listenerWaits: ListenerWaits;

  constructor(context: EngineContext, rules: CallRules, acquireKeys: AcquireKeys) {
    this.otherSpellingsOf = rules.otherSpellingsOf ?? (() => NO_KEYS);
    this.#context = context;
    this.#acquireKeys = acquireKeys;
    this.#transactionFinder = rules.transactionFinder;
    const deadlocks = new DeadlockDetector(context, this.#keeper);
    this.#assembler = new LockAssembler(context.clock, this.#keeper, deadlocks, acquireKeys);
    this.#listenerWaits = new ListenerWaits(context.engineId, this.#keeper);
  }

  /** Acquires all `keys`, which are sorted and distinct, or none. */
  acquire(keys: Keys, options: AcquireOptions): Promise<LockHandle> {
    // Performance: `ManualHolder` tracks which code holds a lock from `acquire()`. Only our hooks in database libraries
    // need that, so skip it if the app has no such library.
    const needsHolder = options.isManual === true && this.#transactionFinder?.hasLibraries === true;
    if (needsHolder) return ManualHolder.acquire((holder) => this.#acquireMonitored(keys, options, holder));
    return this.#acquireMonitored(keys, options, undefined);
  }

  #acquireMonitored(keys: Keys, options: AcquireOptions, holder: ManualHolder | undefined): Promise<LockHandle> {
    const { monitor } = this.#context;
    if (!monitor.monitorsCalls) return this.#acquireInScope(keys, options, holder);

    return monitor.acquiring({ keys, label: options.label }, async () => this.#acquireInScope(keys, options, holder));
  }

  #acquireInScope(keys: Keys, given: AcquireOptions, holder: ManualHolder | undefined): Promise<LockHandle> {
    // 1. Find the call's transactions, and give a listener its limits.
    const transactions = given.isInternal === true ? CallTransactions.NONE : this.#transactionsOf(given);
    const isListener = given.isListener === true || given.asListener !== undefined;
    const admission = isListener ? this.#listenerWaits.admit(keys, given, transactions) : undefined;
    const options = admission?.options ?? given;

    // 2. Refuse a call that would wait for itself, or whose options cannot work.
    const outer = options.reentry === 'wait' ? NO_LOCKS : locksInScope(this.#context.engineId, keys);
    const shared = outer.length === 0 ? undefined : lockToShare(outer, keys, options);
    if (shared === undefined) checkOptions(keys, options, this.#context.store);

    // 3. A plain call just acquires its keys. A call with other spellings, transactions or keys that an outer call
    //    holds goes through `LockAssembler`.
    const spellings = this.#spellingsOf(keys, options, shared);
    const isPlain =
      spellings === undefined && transactions.all.length === 0 && !outer.some((lock) => hasAny(lock, keys));
    const parts = isPlain ? undefined : { spellings: spellings ?? [keys], transactions, holder, outer };

    // 4. Acquire, after the messages that have arrived earlier.
    const arrival = arrivalBehindOthers();
    const acquiring = observeWait(
      arrival === undefined
        ? this.#acquireForCaller(keys, options, parts)
        : arrival.holdBack(() => this.#acquireForCaller(keys, options, parts)),
    );
    return admission === undefined ? acquiring : admission.follow(acquiring);
  }

  /** Returns `undefined` if the keys have no other spelling. */
  #spellingsOf(keys: Keys, options: AcquireOptions, shared: LockHandle | undefined): readonly Keys[] | undefined {
    const { isInternal, isName, convertedKeys } = options;
    if (isInternal === true) return undefined;

    const hasOthers = convertedKeys !== undefined || keys.some((key) => this.otherSpellingsOf(key, isName).length > 0);
    if (!hasOthers) return undefined;

    // If the call shares an outer lock, skip the spellings that the outer lock lacks. The holder of such a spelling may
    // be waiting for the outer lock, so waiting for that holder could deadlock.
    const otherSpellingsOf = (key: string): readonly string[] =>
      this.otherSpellingsOf(key, isName).filter((each) => shared === undefined || covers(shared, each));
    return [
      ...spellingGroupsOf(convertedKeys ?? [], this.otherSpellingsOf),
      ...spellingGroupsOf(keys, otherSpellingsOf),
    ];
  }

  #transactionsOf({ transactions: passed, transaction: handle }: TransactionOptions): CallTransactions {
    const finder = this.#transactionFinder;
    const around = finder?.around();
    const starts = finder?.starts();
    const named = handle === undefined || handle === false ? undefined : finder?.named(handle);
    const given = named === undefined ? passed : [named, ...(passed ?? [])];

    if (given === undefined && around === undefined && starts === undefined) return CallTransactions.NONE;
    return new CallTransactions(given ?? [], around ?? [], starts ?? []);
  }

  #acquireForCaller(keys: Keys, given: AcquireOptions, parts: Parts | undefined): Promise<LockHandle> {
    const request = currentRequest();
    // A listener inherits the async context of the request that emitted its event, but outlives that request. So it
    // does not count as serving the request's client.
    const isForClient = request !== undefined && given.listener === undefined;
    const options = isForClient && given.wait > 0 ? { ...given, client: request.client } : given;

    const acquiring =
      parts === undefined ? this.#acquireKeys(keys, options) : this.#assembler.acquire({ ...parts, keys, options });
    const terms = commitTermsOf(options);
    // Performance: a caller that holds nothing needs no further promise.
    const holdsNothing = request === undefined && parts === undefined && locksInScope().length === 0;
    if (holdsNothing && terms === undefined && !this.#keeper.keepsAny) return acquiring;

    return acquiring.then(
      (lock) => {
        if (terms !== undefined) commitTerms.set(lock, terms);
        request?.add(lock);
        return lock;
      },
      (error: unknown) => {
        if (error === options.signal?.reason || !(error instanceof RedisLockError)) throw error;

        if (error instanceof LockNotAcquiredError) nameHeldLocks(error, this.#keeper, parts?.transactions.all ?? []);
        useWrittenKey(error, keys, this.otherSpellingsOf);
        throw error;
      },
    );
  }

  /** Returns one lock that acts as `lock`, and also holds `added`. It replaces both handles. */
  addSpellings(lock: LockHandle, added: LockHandle): LockHandle {
    const { keys, acquiredAt, releaseMode } = lock;
    const waitedMs = lock.waitedMs + added.waitedMs;
    const joined = join([added, lock], keys, { release: releaseMode }).describeAs({ keys, acquiredAt, waitedMs });
    const terms = commitTerms.get(lock);
    if (terms !== undefined) commitTerms.set(joined, terms);
    return joined;
  }

  /** Makes a held lock last until the transactions that are open now have ended, if its work goes on to use them. */
  keepForTransactions(lock: LockHandle, given: TransactionOptions): void {
    const transactions = this.#transactionsOf(given);
    if (transactions.all.length === 0 || !lock.hasKeys) return;

    const options = { target: lock.target, transaction: given.transaction };
    this.#keeper.follow(lock, { transactions, options, isAcquiredEarlier: true });
  }

  /**
   * The innermost lock that the running code holds, on `key` or on any key. Looks for `key` as it was written first,
   * and then for its other spellings.
   */
  current(key?: string): LockHandle | undefined {
    const { engineId } = this.#context;
    if (key === undefined) return lockInScope(engineId);

    let lock = lockInScope(engineId, key);
    if (lock === undefined) for (const other of this.otherSpellingsOf(key)) lock ??= lockInScope(engineId, other);
    return lock;
  }
}

/** @throws {RedisLockOptionsError} when the options do not work with these keys, or with this store. */
function checkOptions(keys: Keys, options: AcquireOptions, store: EngineContext['store']): void {
  if (options.permits !== EXCLUSIVE) checkSharing(keys, options, store);
  if (options.ticket !== undefined) checkTicket(keys, options);
}

/**
 * Returns the outer lock that was acquired with one of `keys`, spelled exactly the same. Another spelling does not
 * count as a reentry, because the app may mean a different resource by it.
 *
 * @throws {LockReentryError} unless the caller shares that lock, because it would wait for itself.
 */
function lockToShare(outer: readonly LockHandle[], keys: Keys, options: AcquireOptions): LockHandle | undefined {
  const held = outer.find((lock) => keys.some((key) => lock.keys.includes(key)));
  if (held === undefined) return undefined;

  const wantsToShare = options.reentry === 'share';
  if (wantsToShare && keys.every((key) => covers(held, key))) return held;

  const details = { holder: held.target, caller: options.target, cannotShare: wantsToShare };
  throw new LockReentryError(keys.find((key) => held.keys.includes(key)) ?? held.key, details);
}

/**
 * Whether the caller holds `key` through `lock`. If `lock` shares only some keys of an outer multi-key lock, the other
 * keys of that outer lock count too.
 */
function covers(lock: LockHandle, key: string): boolean {
  return lock.has(key) || lock.locks.some(({ acquiredTogether }) => acquiredTogether.some((each) => each.key === key));
}

function hasAny(lock: LockHandle, keys: Keys): boolean {
  return keys.some((key) => lock.has(key));
}
