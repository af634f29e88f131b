/*
 * Sequelize 6. A `Transaction` object stands for one transaction or savepoint.
 *
 * Undocumented: all members of `Transaction` below, its `cleanup()` and `forceCleanup()`, and `dialect.Query`.
 */
import type { ApplyTrap } from '../../framework/reflection/replacement.js';
import type { Adapter } from '../adapter.interface.js';
import { runsCallback } from '../callback-marks.js';
import { closeOf, commits, ends, link, openTransactionOf, rollsBack, wasHandle } from '../handles.js';
import { fieldOf, inheritsMethods, isInspectable } from '../inspection.js';
import { hookClassOf } from '../method-hooks.js';
import { startsByHand } from '../start-marks.js';
import { TrackedTransaction } from '../tracked-transaction.js';

interface Sequelize {
  readonly dialect: { readonly name: string; readonly Query: { readonly prototype: object } };
}

interface Transaction {
  readonly sequelize: Sequelize;
  readonly options: { readonly isolationLevel?: unknown };
  readonly connection?: unknown;
  /** Set for a savepoint. */
  readonly parent?: Transaction;
  /**
   * Set as soon as the commit or rollback is sent, before it has finished. So it cannot tell when to release a lock.
   */
  readonly finished?: string;
  rollback(): Promise<void>;
}

export const SEQUELIZE: Adapter<Sequelize, Transaction> = {
  isClient: (value) => inheritsMethods(value, ['transaction', 'getDialect', 'getQueryInterface']),
  hook: (sequelize) => hookClassOf(sequelize, 'transaction', opensTransaction),
  // Sequelize 7 is not supported. It has the same methods, but its fields are private, so `savepoints` rules it out.
  isHandle: (value) =>
    inheritsMethods(value, ['commit', 'rollback', 'afterCommit']) && Array.isArray(fieldOf(value, 'savepoints')),
  follow,
};

const withCallback = runsCallback({ follow });
const byHand = startsByHand({
  isSkipped: (_sequelize, [options]) => Boolean(fieldOf(options, 'transaction')),
  follow: (_sequelize, _args, handle: Transaction) => follow(handle),
});

const opensTransaction: ApplyTrap = (method, self, args) =>
  (args.some((arg) => typeof arg === 'function') ? withCallback : byHand)(method, self, args);

/**
 * The hook for `Query.run()`. At that point, `options.transaction` is set even if the transaction comes from
 * `useCLS()`.
 */
const runsQuery: ApplyTrap = (run, query, args) => {
  const handle = fieldOf(fieldOf(query, 'options'), 'transaction');
  if (isInspectable(handle)) openTransactionOf(rootOf(handle as Transaction))?.noteStatement(args[0]);
  return Reflect.apply(run, query, args) as unknown;
};

/**
 * `commit()` only settles after the app's `afterCommit()` hooks, which may need the locks that the transaction keeps.
 * So the transaction already ends with `cleanup()` or `forceCleanup()`, which Sequelize calls before those hooks.
 */
const HOOKS = {
  commit: [ends(), commits((handle: Transaction) => handle.rollback())],
  rollback: [ends(), rollsBack],
  cleanup: ends(),
  forceCleanup: ends(),
};

function follow(given: Transaction): TrackedTransaction | undefined {
  const handle = rootOf(given);
  if (wasHandle(handle) || handle.finished !== undefined) return openTransactionOf(handle);

  const { name, Query } = handle.sequelize.dialect;
  hookClassOf(Object.create(Query.prototype) as object, 'run', runsQuery);
  const transaction = new TrackedTransaction(name).noteLevel(handle.options.isolationLevel);
  return link(handle, transaction.endWith(closeOf(handle.connection)), HOOKS);
}

function rootOf(handle: Transaction): Transaction {
  return handle.parent ? rootOf(handle.parent) : handle;
}
