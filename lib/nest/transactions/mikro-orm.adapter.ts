/*
 * MikroORM 6 and 7. A manager's transaction context is a Knex `trx`, a MongoDB session, or in MikroORM 7 a Kysely
 * transaction. Kysely shows neither the end of a transaction nor the parent of a savepoint, so MikroORM's connection is
 * hooked.
 *
 * Undocumented: a manager's `getContext()`, the arguments of a connection's `begin()`, `commit()` and `rollback()`, and
 * the name of the connection's class.
 */
import type { ApplyTrap } from '../reflection/replacement.js';
import type { HandleAdapter, ProviderAdapter } from './adapter.interface.js';
import { fieldOf, inheritsMethods, isInspectable, tryRead } from './inspection.js';
import { transactionOfKnex } from './knex.adapter.js';
import { before, hookClassOf, hookObject, onResolved, onSettled } from './method-hooks.js';
import { MONGODB_SESSION } from './mongodb.adapter.js';
import { TrackedTransaction } from './tracked-transaction.js';
import { markingCallbacks } from './transaction-callbacks.js';

/** These methods work on the global manager even without `allowGlobalContext`. */
interface EntityManager {
  getTransactionContext(): unknown;
  /** Returns the forked manager of the current async context. */
  getContext(validate: false): EntityManager;
  getConnection?(type: 'write'): object;
}

const MANAGER_METHODS = ['transactional', 'isInTransaction', 'getTransactionContext'];

/** The transactions that only the connection's hooks can follow, by the context that `begin()` has returned. */
const begun = new WeakMap<object, { readonly transaction: TrackedTransaction; readonly isSavepoint: boolean }>();

export const MIKRO_ORM_ENTITY_MANAGER: HandleAdapter & ProviderAdapter = {
  methods: MANAGER_METHODS,
  members: MANAGER_METHODS,
  transactionOf: (manager) => transactionOfContext((manager as EntityManager).getTransactionContext()),
  attach(provider) {
    const manager = provider as EntityManager;
    hookClassOf(manager, 'transactional', markCallback);

    const connection = manager.getConnection?.('write');
    if (connection !== undefined) {
      hookClassOf(connection, 'begin', noteBegin);
      hookClassOf(connection, 'commit', noteEnd);
      hookClassOf(connection, 'rollback', noteEnd);
    }
    return () => transactionOfContext(manager.getTransactionContext());
  },
};

const markCallback = markingCallbacks({
  // With a propagation such as `SUPPORTS`, MikroORM opens no transaction, but still flushes a new fork after the
  // callback has returned. That fork then stands for a transaction.
  handleOf(self, given) {
    const manager = (given ?? self) as EntityManager;
    return manager.getTransactionContext() ?? manager.getContext(false);
  },
  transactionOf: transactionOfContext,
});

function transactionOfContext(context: unknown): TrackedTransaction | undefined {
  if (!isInspectable(context)) return undefined;
  if (typeof context === 'function') return transactionOfKnex(context);
  if (inheritsMethods(context, MONGODB_SESSION.methods)) return MONGODB_SESSION.transactionOf(context);
  return begun.get(context)?.transaction;
}

const noteBegin: ApplyTrap = (begin, connection, args) => {
  const [options] = args;
  const parent = fieldOf(options, 'ctx');

  return onResolved(Reflect.apply(begin, connection, args), (context) => {
    let transaction = transactionOfContext(context);
    if (transaction === undefined) {
      const dialect = (connection as object).constructor.name;
      transaction = parent ? transactionOfContext(parent) : new TrackedTransaction({ isCounted: false, dialect });
      if (transaction !== undefined) begun.set(context as object, { transaction, isSavepoint: Boolean(parent) });
    }
    if (!parent) transaction?.noteStart(fieldOf(options, 'isolationLevel'));
  });
};

const noteEnd: ApplyTrap = (finish, connection, args) => {
  const [context, broadcaster] = args;
  const known = begun.get(context as object);
  if (known === undefined || known.isSavepoint) return Reflect.apply(finish, connection, args);

  // The call awaits the app's `afterTransactionCommit()` subscribers, which may need the transaction's keys.
  const endBeforeSubscribers = before(([event]) => {
    if (event === 'afterTransactionCommit' || event === 'afterTransactionRollback') known.transaction.end();
  });
  if (isInspectable(broadcaster)) tryRead(() => hookObject(broadcaster, 'dispatchEvent', endBeforeSubscribers));

  return onSettled(Reflect.apply(finish, connection, args), () => known.transaction.end());
};
