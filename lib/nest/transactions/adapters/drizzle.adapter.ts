/*
 * Drizzle, with any driver. A `tx` does not reveal when its transaction has ended, so the transaction counts as ended
 * when the `transaction()` call settles.
 *
 * Undocumented: a `tx`'s `session`, and that session's `client` and `prepareQuery()`.
 */
import type { Adapter } from '../adapter.interface.js';
import { runsCallback } from '../callback-marks.js';
import { closeOf, link, openTransactionOf, sends, type HandleHook } from '../handles.js';
import { fieldOf, inheritsMethods } from '../inspection.js';
import { hookClassOf, hookObject, onResolved } from '../method-hooks.js';

interface Database {
  readonly dialect: { readonly constructor: Record<symbol, unknown> };
  readonly session: { readonly client?: unknown };
}

const isDatabase = (value: object): boolean => inheritsMethods(value, ['transaction', 'selectDistinct', 'insert']);

export const DRIZZLE: Adapter<Database, Database> = {
  isClient: (value) => isDatabase(value) || fieldOf(value, '$primary') !== undefined,
  // `withReplicas()` returns a plain object, which has no class to hook. So hook the class of its `$primary`.
  hook: (db) => hookClassOf(fieldOf(db, '$primary') ?? db, 'transaction', withCallback),
  isUnseenHandle: (db) => 'rollback' in db,
};

const withCallback = runsCallback({
  // `tx.transaction()` creates a savepoint, which is part of the transaction that `tx` is already in.
  outerOf: openTransactionOf,
  follow(tx: Database, call) {
    const { dialect, session } = tx;
    const name = dialect.constructor[Symbol.for('drizzle:entityKind')];
    const level = fieldOf(call.args[1], 'isolationLevel');
    const transaction = call.outer ?? call.open(name).noteLevel(level).endWith(closeOf(session.client));

    hookClassOf(tx, 'transaction', withCallback);
    return link(tx, link(session, transaction, { prepareQuery: preparesQuery }));
  },
});

/** The methods that run a prepared query. Which of them exist depends on the driver. */
const EXECUTING = ['execute', 'all', 'iterator', 'run', 'get', 'values'];

/**
 * Hooks each query that the session prepares. A prepared query may run later and more than once, so it is counted each
 * time it runs, and not when it is prepared.
 */
const preparesQuery: HandleHook = (session) => (prepare, self, args) =>
  onResolved(Reflect.apply(prepare, self, args), (prepared) => {
    const hook = sends(() => fieldOf(args[0], 'sql'))(session);
    for (const name of EXECUTING) hookObject(prepared as object, name, hook);
  });
