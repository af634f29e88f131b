/*
 * Kysely, which MikroORM 7 also uses. Its fields are private, so a builder's isolation level and a `trx`'s transaction
 * cannot be read. Hooks record them instead, and copy them to derived objects, such as the result of `withSchema()`.
 *
 * Undocumented: `getExecutor()`, the name of its `adapter`'s class, and that an idle `trx` provides its connection at
 * once.
 */
import type { ApplyTrap } from '../../framework/reflection/replacement.js';
import type { Adapter } from '../adapter.interface.js';
import { runsCallback } from '../callback-marks.js';
import { commits, ends, link, openTransactionOf, rollsBack, sends, wasHandle, type HandleHook } from '../handles.js';
import { fieldOf, inheritsMethods } from '../inspection.js';
import { hookClassOf, hookObject, onResolved, onResult } from '../method-hooks.js';
import { startsByHand } from '../start-marks.js';
import { TrackedTransaction } from '../tracked-transaction.js';

interface Kysely {
  readonly isTransaction: boolean;
  /** `isCommitted` and `isRolledBack` only exist on a transaction from `startTransaction()`. */
  readonly isCommitted?: boolean;
  readonly isRolledBack?: boolean;
  rollback?(): { execute(): Promise<void> };
  transaction(): object;
  startTransaction?(): object;
  getExecutor(): {
    readonly adapter: object;
    provideConnection(use: (connection: object) => Promise<void>): Promise<void>;
  };
}

const isKysely = (value: object): boolean => inheritsMethods(value, ['transaction', 'withPlugin', 'getExecutor']);

export const KYSELY: Adapter<Kysely, Kysely> = {
  isClient: isKysely,
  hook(db) {
    hookBuilder(db.transaction(), withCallback);
    if (db.startTransaction !== undefined) hookBuilder(db.startTransaction(), byHand);
  },
  isHandle: (value) => isKysely(value) && inheritsMethods(value, ['commit']),
  isUnseenHandle: (db) => db.isTransaction,
  follow,
};

/** The isolation level of each builder that has one. */
const levels = new WeakMap<object, unknown>();

function hookBuilder(builder: object, execute: ApplyTrap): void {
  hookClassOf(builder, 'execute', execute);
  hookClassOf(builder, 'setIsolationLevel', (set, self, args) =>
    onResolved(Reflect.apply(set, self, args), (next) => levels.set(next as object, args[0])),
  );
  hookClassOf(
    builder,
    'setAccessMode',
    onResult((next: object, self: object) => levels.set(next, levels.get(self))),
  );
}

const withCallback = runsCallback({
  follow: (trx: Kysely, call) => track(trx, call.open(dialectOf(trx))).noteLevel(levels.get(call.self as object)),
});

const byHand = startsByHand({
  follow: (builder: object, _args, trx: Kysely) => follow(trx)?.noteLevel(levels.get(builder)),
});

function follow(trx: Kysely): TrackedTransaction | undefined {
  const isNew = !wasHandle(trx) && trx.isCommitted === false && trx.isRolledBack === false;
  return isNew ? track(trx, new TrackedTransaction(dialectOf(trx))) : openTransactionOf(trx);
}

function track(trx: Kysely, transaction: TrackedTransaction): TrackedTransaction {
  hookTrxClass(trx);

  let isCounted = false;
  transaction.uncountedWrites.set(trx, () => !isCounted);
  const hookConnection = async (connection: object): Promise<void> => {
    link(connection, transaction, CONNECTION_HOOKS);
    isCounted = true;
  };
  trx
    .getExecutor()
    .provideConnection(hookConnection)
    .catch(() => undefined);
  return link(trx, transaction);
}

const sendsQuery = sends((query) => fieldOf(query, 'sql'));

/**
 * Ends the transaction if a query fails because the connection has closed. Kysely hides the driver's connection, so
 * this is the only way to notice that, unless the driver's pool is hooked too.
 */
const endsIfClosed = ends((_connection, error) => {
  const isFatal = fieldOf(error, 'fatal') === true || fieldOf(error, 'severity') === 'FATAL';
  return isFatal || /is not queryable|^Connection terminated/u.test(String(fieldOf(error, 'message')));
});

const CONNECTION_HOOKS = { executeQuery: [sendsQuery, endsIfClosed], streamQuery: sendsQuery };

const DERIVING = [
  'withPlugin',
  'withoutPlugins',
  'withSchema',
  'withTables',
  '$extendTables',
  '$omitTables',
  '$pickTables',
];
const hookedClasses = new WeakSet<object>();

function hookTrxClass(trx: Kysely): void {
  if (hookedClasses.has(trx.constructor)) return;
  hookedClasses.add(trx.constructor);

  const passOn = (derived: object, from: unknown): unknown => {
    const transaction = openTransactionOf(from);
    return transaction && link(derived, transaction);
  };
  for (const name of DERIVING) hookClassOf(trx, name, onResult(passOn));

  // `commit()`, `rollback()` and the savepoint methods only return a command object. So hook that object's `execute()`,
  // which does the work.
  const onExecute = (...hooks: readonly HandleHook[]): ApplyTrap =>
    onResult((command: object, self: object) => {
      for (const hook of hooks) hookObject(command, 'execute', hook(self));
    });
  const derives = onExecute((self: object) => onResult((derived: object) => passOn(derived, self)));
  for (const name of ['savepoint', 'rollbackToSavepoint', 'releaseSavepoint']) hookClassOf(trx, name, derives);
  const commitsUnlessRefused = commits((self: Kysely) => self.rollback?.().execute());
  hookClassOf(trx, 'commit', onExecute(ends(), commitsUnlessRefused));
  hookClassOf(trx, 'rollback', onExecute(ends(), rollsBack));
}

function dialectOf(trx: Kysely): string {
  return trx.getExecutor().adapter.constructor.name;
}
