/*
 * Knex, which MikroORM 6 also uses. Its client is a function, and so is a `trx`, which stands for one transaction or
 * savepoint.
 *
 * Undocumented: `context.client`, with its `dialect`, `acquireConnection()` and `transaction()`, and a `trx`'s
 * `parentTransaction`.
 */
import { types } from 'node:util';
import type { ApplyTrap } from '../../framework/reflection/replacement.js';
import { ignoreFailure } from '../../framework/reflection/thenable.js';
import type { Adapter } from '../adapter.interface.js';
import { runsCallback } from '../callback-marks.js';
import { closeOf, commits, link, openTransactionOf, wasHandle, type HandleHook } from '../handles.js';
import { fieldOf } from '../inspection.js';
import { hookClassOf } from '../method-hooks.js';
import { enterStart, Start } from '../start-marks.js';
import { TrackedTransaction } from '../tracked-transaction.js';

interface Knex {
  readonly client: { readonly dialect?: unknown; acquireConnection(): Promise<unknown> };
  /** Settles when the database has answered the commit or rollback, or when that command has failed. */
  readonly executionPromise: Promise<unknown>;
  /** True as soon as the commit or rollback is sent. */
  isCompleted(): boolean;
  /** Rolls the transaction back, and makes `executionPromise` reject with `error`. */
  rollback(error: Error): Promise<unknown>;
  /**
   * Calls `listener` before each statement, including those inside savepoints. If the listener throws, the query fails
   * without being sent.
   */
  on(event: 'query', listener: (query: { readonly sql?: unknown }) => void): unknown;
}

const isKnex = (value: object): boolean =>
  typeof value === 'function' && fieldOf(fieldOf(value, 'context'), 'client') !== undefined;

export const KNEX: Adapter<Knex, Knex> = {
  isClient: isKnex,
  hook: ({ client }) => hookClassOf(client, 'transaction', opensTransaction),
  isHandle: isKnex,
  follow,
};

/**
 * The hook for `knex.transaction()`. If the app passes no callback, Knex passes one of its own, so this hook cannot
 * tell the two styles apart. It therefore marks both the callback (callback-marks.ts) and the caller (start-marks.ts).
 */
const opensTransaction: ApplyTrap = (transaction, client, args) => {
  const [, options, parent] = args;
  if (parent) return runsCallback({ follow })(transaction, client, args);

  const start = new Start();
  const level = fieldOf(options, 'isolationLevel');
  const withCallback = runsCallback({ follow: (trx: Knex) => (start.transaction = follow(trx)?.noteLevel(level)) });
  const result = withCallback(transaction, client, args);
  enterStart(start);
  return result;
};

function follow(trx: Knex): TrackedTransaction | undefined {
  const parent = fieldOf(trx, 'parentTransaction');
  if (parent !== undefined) return follow(parent as Knex);

  const isNew = !wasHandle(trx) && types.isPromise(fieldOf(trx, 'executionPromise')) && !trx.isCompleted();
  return isNew ? track(trx) : openTransactionOf(trx);
}

/**
 * Knex reports a failed commit through `executionPromise`, so apps need not await `commit()`. This hook keeps a refused
 * commit from becoming an unhandled rejection in such an app.
 */
const mayBeUnawaited: HandleHook = () => (commit, self, args) => {
  const result: unknown = Reflect.apply(commit, self, args);
  ignoreFailure(result);
  return result;
};

const commitsUnlessRefused = commits(
  (trx: Knex, refusal) => trx.rollback(refusal),
  (trx: Knex) => !trx.isCompleted(),
);

function track(trx: Knex): TrackedTransaction {
  // If the Knex instance is not a provider, it has not been hooked yet. Hook it now, for its next transactions.
  KNEX.hook(trx);

  const transaction = new TrackedTransaction(trx.client.dialect);
  trx.on('query', ({ sql }) => transaction.noteStatement(sql));

  // Attaching a handler to a promise normally hides an unhandled rejection from the app. Here it hides nothing, because
  // Knex already handles this promise itself.
  const end = (): void => transaction.end();
  trx.executionPromise.then(end, end);
  void trx.client.acquireConnection().then((connection) => transaction.endWith(closeOf(connection)));
  return link(trx, transaction, { commit: [commitsUnlessRefused, mayBeUnawaited] });
}
