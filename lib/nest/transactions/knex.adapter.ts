/*
 * Knex, which MikroORM 6 also uses. A `trx` is a function that stands for one transaction or savepoint. It does not show
 * its isolation level.
 *
 * Undocumented: `client.dialect`.
 */
import { types } from 'node:util';
import { fieldOf } from './inspection.js';
import { TrackedTransaction } from './tracked-transaction.js';

interface KnexTransaction {
  readonly client?: { readonly dialect?: unknown };
  /** Settles when the database has answered the commit or rollback, or when that command has failed. */
  readonly executionPromise: Promise<unknown>;
  /** True as soon as the commit or rollback is sent. */
  isCompleted(): boolean;
  /** Also reports the queries of savepoints. */
  on(event: 'query', listener: () => void): unknown;
}

const tracked = new WeakMap<KnexTransaction, TrackedTransaction>();

/** Returns the transaction of a `trx`, which may have ended, or `undefined` for any other value. May throw. */
export function transactionOfKnex(value: unknown): TrackedTransaction | undefined {
  if (!isKnexTransaction(value)) return undefined;

  const parent = fieldOf(value, 'parentTransaction');
  if (parent !== undefined) return transactionOfKnex(parent);

  return tracked.get(value) ?? (value.isCompleted() ? undefined : track(value));
}

function isKnexTransaction(value: unknown): value is KnexTransaction {
  return fieldOf(value, 'isTransaction') === true && types.isPromise(fieldOf(value, 'executionPromise'));
}

function track(trx: KnexTransaction): TrackedTransaction {
  const transaction = new TrackedTransaction({ isCounted: true, dialect: trx.client?.dialect });
  trx.on('query', () => transaction.countQuery());

  // Knex handles this promise itself, so watching it hides no unhandled rejection.
  const end = (): void => transaction.end();
  trx.executionPromise.then(end, end);

  tracked.set(trx, transaction);
  return transaction;
}
