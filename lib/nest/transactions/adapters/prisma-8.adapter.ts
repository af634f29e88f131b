/*
 * Prisma 8. Its client and its `tx` are plain objects without a class, so each client is hooked separately. A
 * transaction ends when its `transaction()` call settles. That also covers a timeout, which rejects the call at once.
 *
 * Undocumented: the methods that send a `tx`'s queries, and the `startActivity()` that its ORM calls. A `tx` inherits
 * them in 8.0, and has its own copies since 8.1.
 */
import type { Adapter } from '../adapter.interface.js';
import { runsCallback } from '../callback-marks.js';
import { link, openTransactionOf, sends } from '../handles.js';
import { fieldOf } from '../inspection.js';
import { hookObject } from '../method-hooks.js';

const hooked = new WeakSet<object>();

export const PRISMA_8: Adapter<object> = {
  isClient: (value) =>
    ['transaction', 'runtime', 'orm', 'contract'].every((name) => fieldOf(value, name) !== undefined),
  hook(client) {
    if (!hooked.has(client)) hookObject(client, 'transaction', withCallback);
    hooked.add(client);
  },
};

const withCallback = runsCallback({
  // `tx.transaction()` creates a savepoint, which is part of the transaction that `tx` is already in.
  outerOf: openTransactionOf,
  follow(tx: object, call) {
    const dialect = fieldOf(fieldOf(call.self, 'contract'), 'target');
    const transaction = call.outer ?? call.open(dialect).noteLevel(fieldOf(call.args[1], 'isolationLevel'));
    const sendsQuery = sends(() => undefined)(tx);

    // Besides `query()` and `execute()`, prepared statements and the ORM send queries through symbol-keyed members.
    const queryable = (Object.hasOwn(tx, 'execute') ? tx : Reflect.getPrototypeOf(tx)) as Record<symbol, object>;
    // A read-only member is the state behind a getter, and sends nothing.
    const symbols = Object.getOwnPropertySymbols(queryable).filter(
      (name) => Object.getOwnPropertyDescriptor(queryable, name)?.writable === true,
    );
    for (const name of ['query', 'execute', ...symbols]) hookObject(queryable, name, sendsQuery);
    for (const name of symbols) hookObject(queryable[name] as object, 'startActivity', sendsQuery);

    return link(tx, transaction, { transaction: () => withCallback });
  },
});
