// Adds what is known about a refused caller to its error. The queue that creates the error only knows one key.
import { explainRefusal, type LockNotAcquiredError } from '../../../api/errors/lock-not-acquired.error.js';
import { hide, type RedisLockError } from '../../../api/errors/redis-lock.error.js';
import type { Transaction } from '../context/transaction.interface.js';
import { locksInScope } from '../scope/async-scope.js';
import { currentRequest } from '../scope/client-request.js';
import type { Keys } from './acquire-options.interface.js';
import type { OtherSpellings } from './spellings.js';
import type { TransactionKeeper } from './transactions/transaction-keeper.js';

/** How many other keys a refusal names. */
const MAX_NAMED_KEYS = 10;

/** The errors of deadlock victims. Their cause is known, so no hints about other possible causes are added to them. */
const deadlockRefusals = new WeakSet<LockNotAcquiredError>();

export function deadlockRefusal(error: LockNotAcquiredError, circle: ReadonlySet<string>): LockNotAcquiredError {
  explainRefusal(
    error,
    `This is a deadlock: the transactions that keep ${nameKeys([...circle].sort())} wait for each other. ` +
      'Let this one roll back, and lock those keys together, in one call: see docs/transactions.md#deadlocks.',
  );
  deadlockRefusals.add(error);
  return error;
}

function nameKeys(keys: readonly string[]): string {
  const names = keys.slice(0, MAX_NAMED_KEYS).map((key) => `"${key}"`);
  return `${names.join(', ')}${keys.length > MAX_NAMED_KEYS ? ' and more' : ''}`;
}

/**
 * Names the locks that the caller held while it waited. Two such errors show that two callers lock in opposite orders.
 * Call it in the caller's async context.
 */
export function nameHeldLocks(
  error: LockNotAcquiredError,
  keeper: TransactionKeeper,
  transactions: readonly Transaction[],
): void {
  if (deadlockRefusals.has(error)) return;

  const locks = [...locksInScope(), ...(currentRequest()?.heldLocks ?? [])];
  const keys = new Set(locks.flatMap((lock) => lock.keys));
  for (const key of keeper.keysKeptBy(transactions)) {
    if (keys.size > MAX_NAMED_KEYS) break;
    keys.add(key);
  }

  if (keys.size > 0) explainRefusal(error, `While it waited, the caller held ${nameKeys([...keys])}.`);
  if (keeper.keeps(error.key ?? '')) {
    explainRefusal(
      error,
      "An open transaction in this process keeps the lock. If that is the caller's own, pass it as the transaction option: see docs/transactions.md.",
    );
  }
}

/**
 * If the error names another spelling of a key, replaces it with the key as the caller wrote it. Apps compare
 * `error.key` with their own key, to tell their own refusal from that of an inner call.
 */
export function useWrittenKey(error: RedisLockError, keys: Keys, otherSpellingsOf: OtherSpellings): void {
  const refused = error.key;
  if (refused === undefined || keys.includes(refused)) return;

  hide(error, { key: keys.find((key) => otherSpellingsOf(key).includes(refused)) ?? keys[0] });
}
