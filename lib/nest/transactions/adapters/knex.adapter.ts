/*
 * Knex, which MikroORM 6 also uses. Its client is a function, and so is a `trx`, which stands for one transaction or
 * savepoint.
 *
 * Undocumented: `context.client`, with its `dialect`, `acquireConnection()` and `transaction()`, and a `trx`'s
 * `parentTransaction`.
 */
import { types } from 'node:util';
import type { ApplyTrap } from '../../reflection/replacement.js';
import { ignoreFailure } from '../../reflection/thenable.js';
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
  /** `executionPromise` then rejects with the error. */
  rollback(error: Error): Promise<unknown>;
  /** Also reports the statements of savepoints. If the listener throws, the query fails unsent. */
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

/** Knex opens a transaction by hand with a callback of its own. So this leaves both kinds of mark. */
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

/** Knex reports a failed commit through `executionPromise`, so its callers need not await `commit()`. */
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
  // A client that is not among the providers shows itself here, in time for its next transaction.
  KNEX.hook(trx);

  const transaction = new TrackedTransaction(trx.client.dialect);
  trx.on('query', ({ sql }) => transaction.noteStatement(sql));

  // Knex handles this promise itself, so watching it hides no unhandled rejection.
  const end = (): void => transaction.end();
  trx.executionPromise.then(end, end);
  void trx.client.acquireConnection().then((connection) => transaction.endWith(closeOf(connection)));
  return link(trx, transaction, { commit: [commitsUnlessRefused, mayBeUnawaited] });
}
