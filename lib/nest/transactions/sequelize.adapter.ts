/*
 * Sequelize 6. A `Transaction` object stands for one transaction or savepoint.
 *
 * Undocumented: all members of `SequelizeTransaction` below, and the methods `cleanup()` and `forceCleanup()`.
 */
import type { HandleAdapter } from './adapter.interface.js';
import { fieldOf } from './inspection.js';
import { after, hookObject } from './method-hooks.js';
import { TrackedTransaction } from './tracked-transaction.js';

interface SequelizeTransaction {
  readonly sequelize: { getDialect(): string };
  readonly options: { readonly isolationLevel?: unknown };
  readonly savepoints: readonly unknown[];
  /** Set for a savepoint. */
  readonly parent?: SequelizeTransaction;
  /** Set as soon as the commit or rollback is sent, so it is too early for a release. */
  readonly finished?: string;
}

/**
 * `commit()` awaits the app's `afterCommit()` hooks, which may need the transaction's keys. One of the cleanup methods
 * runs between the database's answer and those hooks.
 */
const ENDING_METHODS = ['commit', 'rollback', 'cleanup', 'forceCleanup'];

const tracked = new WeakMap<SequelizeTransaction, TrackedTransaction>();

export const SEQUELIZE_TRANSACTION: HandleAdapter = {
  methods: ['commit', 'rollback', 'afterCommit'],
  // Sequelize 7 has the same methods, but its fields are private.
  transactionOf: (handle) =>
    Array.isArray(fieldOf(handle, 'savepoints')) ? transactionOf(handle as SequelizeTransaction) : undefined,
};

function transactionOf(handle: SequelizeTransaction): TrackedTransaction | undefined {
  if (handle.parent) return transactionOf(handle.parent);

  return tracked.get(handle) ?? (handle.finished === undefined ? track(handle) : undefined);
}

function track(handle: SequelizeTransaction): TrackedTransaction {
  const { sequelize, options } = handle;
  const transaction = new TrackedTransaction({
    isCounted: false,
    dialect: sequelize.getDialect(),
    isolationLevel: options.isolationLevel,
  });

  const end = after(() => transaction.end());
  for (const name of ENDING_METHODS) hookObject(handle, name, end);

  tracked.set(handle, transaction);
  return transaction;
}
