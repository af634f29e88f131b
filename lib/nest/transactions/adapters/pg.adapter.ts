/*
 * A `pg` pool. The app opens and ends its transactions with its own SQL statements. Each reply from the server says
 * whether a transaction is open, so the SQL only has to be searched for `BEGIN` and `COMMIT`.
 *
 * Undocumented: a pool's `Client`, and a client's `connection` with its `readyForQuery` event.
 */
import type { EventEmitter } from 'node:events';
import type { ApplyTrap } from '../../framework/reflection/replacement.js';
import type { Adapter } from '../adapter.interface.js';
import { closeOf, link, openTransactionOf } from '../handles.js';
import { fieldOf, inheritsMethods, tryRead } from '../inspection.js';
import { hookClassOf } from '../method-hooks.js';
import { connects, enterStart, noteBegun, type Start } from '../start-marks.js';
import { beginsTransaction, commitsTransaction, isolationLevelIn } from '../statements.js';
import { TrackedTransaction } from '../tracked-transaction.js';

interface Client {
  readonly connection: EventEmitter;
  getTransactionStatus?(): string | null;
}

export const PG: Adapter<{ readonly Client: { readonly prototype: object } }, Client> = {
  isClient: (value) => inheritsMethods(value, ['connect', 'query', 'newClient']),
  hook(pool) {
    hookClassOf(pool, 'connect', connectsUnlessCallback);
    hookClassOf(Object.create(pool.Client.prototype) as object, 'query', sendsStatement);
  },
  isHandle: (value) => inheritsMethods(value, ['query', 'escapeLiteral', 'getTransactionStatus']),
  follow(client) {
    if (!['T', 'E'].includes(client.getTransactionStatus?.() ?? '')) return undefined;

    hookClassOf(client, 'query', sendsStatement);
    return openTransactionOf(client) ?? track(client);
  },
};

const connectsClient = connects(() => undefined);

/** The hook for `pool.connect()`. It ignores calls with a callback, which `pool.query()` makes for each query. */
const connectsUnlessCallback: ApplyTrap = (connect, pool, args) =>
  args.length === 0 ? connectsClient(connect, pool, args) : (Reflect.apply(connect, pool, args) as unknown);

const sendsStatement: ApplyTrap = (query, client, args) => {
  const sql = typeof args[0] === 'string' ? args[0] : fieldOf(args[0], 'text');
  const transaction = openTransactionOf(client);
  try {
    transaction?.noteStatement(sql);
  } catch (error) {
    return refuse(args, error as Error);
  }

  const refusal = transaction !== undefined && commitsTransaction(sql) ? transaction.refuseCommit() : undefined;
  const rollBack = (): unknown => Reflect.apply(query, client, ['ROLLBACK']);
  if (refusal !== undefined) return refuse(args, refusal, Promise.try(rollBack));

  if (beginsTransaction(sql)) tryRead(() => awaitBegin(client as Client, { start: enterStart(), sql }));
  return Reflect.apply(query, client, args) as unknown;
};

/**
 * Fails a `query()` call with `error` once `rollback` has settled, through the call's callback or its promise. A cursor
 * or a stream has neither, so for those it throws at once.
 */
function refuse(args: readonly unknown[], error: Error, rollback?: Promise<unknown>): unknown {
  const isDue = Promise.allSettled([rollback]);
  const callback = args.at(-1);
  if (typeof args[0] === 'object' && 'submit' in (args[0] as object)) throw error;
  if (typeof callback !== 'function') return isDue.then(() => Promise.reject(error));

  void isDue.then(() => process.nextTick(callback, error));
  return undefined;
}

/** The clients whose replies are watched. The value is the client's `BEGIN` while that awaits its reply. */
const beginning = new WeakMap<Client, { readonly start: Start; readonly sql: string } | undefined>();

function awaitBegin(client: Client, begin: { readonly start: Start; readonly sql: string } | undefined): void {
  // Prepend the listener, so that the transaction's state is up to date before `pg` passes the reply on to the app.
  if (!beginning.has(client)) {
    client.connection.prependListener('readyForQuery', ({ status }) => onReply(client, status));
  }
  beginning.set(client, begin);
}

/** @param status - the transaction status in the server's reply. `I` (idle) means that no transaction is open. */
function onReply(client: Client, status: unknown): void {
  if (status === 'I') openTransactionOf(client)?.end();

  const begin = beginning.get(client);
  if (status === 'I' || begin === undefined) return;

  const transaction = openTransactionOf(client) ?? track(client);
  beginning.set(client, undefined);
  // The SQL may have a query after the `BEGIN`, as in `BEGIN; SELECT …`, which has to be counted.
  tryRead(() => transaction.noteLevel(isolationLevelIn(begin.sql)).noteStatement(begin.sql));
  noteBegun(begin.start, client, transaction);
}

function track(client: Client): TrackedTransaction {
  awaitBegin(client, undefined);
  return link(client, new TrackedTransaction().endWith(closeOf(client)));
}
