/*
 * TypeORM 0.3 and 1, also under typeorm-transactional. A transaction belongs to a query runner, which may be used for
 * one transaction after another.
 *
 * Undocumented: a runner's `transactionDepth` and `broadcaster`, and a repository's `queryRunner`.
 */
import type { ApplyTrap } from '../reflection/replacement.js';
import type { HandleAdapter, ProviderAdapter } from './adapter.interface.js';
import { fieldOf, inheritsMethods, isInspectable, tryRead } from './inspection.js';
import { after, before, hookClassOf, hookObject, onResolved, onSettled } from './method-hooks.js';
import { TrackedTransaction } from './tracked-transaction.js';
import { markingCallbacks } from './transaction-callbacks.js';

interface DataSource {
  /** typeorm-transactional makes this the manager of the current async context. */
  readonly manager: object;
  readonly options?: { readonly type?: unknown; readonly isolationLevel?: unknown };
}

interface QueryRunner {
  /** TypeORM 1 */
  readonly dataSource?: DataSource;
  /** TypeORM 0.3 */
  readonly connection?: DataSource;
  readonly broadcaster?: object;
  /** Above 1 inside a savepoint. */
  readonly transactionDepth?: number;
}

const latest = new WeakMap<QueryRunner, TrackedTransaction>();

export const TYPEORM_QUERY_RUNNER: HandleAdapter = {
  methods: ['startTransaction', 'commitTransaction', 'rollbackTransaction', 'release', 'query'],
  transactionOf: transactionOfRunner,
};

export const TYPEORM_ENTITY_MANAGER: HandleAdapter = {
  methods: ['getRepository', 'createQueryBuilder', 'transaction', 'release'],
  transactionOf: transactionOfManager,
};

export const TYPEORM_DATA_SOURCE: ProviderAdapter = {
  members: ['createQueryRunner', 'createEntityManager'],
  attach(provider) {
    const dataSource = provider as DataSource;
    // `DataSource.transaction()` and typeorm-transactional call this method too.
    hookClassOf(dataSource.manager, 'transaction', markCallback);
    hookClassOf(dataSource, 'createQueryRunner', hookClassOfRunner);
    return () => transactionOfManager(dataSource.manager);
  },
};

const markCallback = markingCallbacks({
  handleOf: (manager, given) => transactionOfManager(given ?? manager),
  transactionOf: (transaction) => transaction as TrackedTransaction | undefined,
});

/** Each driver has its own class of runners, and only a runner leads to that class. */
const hookClassOfRunner: ApplyTrap = (createQueryRunner, dataSource, args) => {
  const runner: unknown = Reflect.apply(createQueryRunner, dataSource, args);
  if (isInspectable(runner)) tryRead(() => hookClassOf(runner, 'startTransaction', noteStart));
  return runner;
};

/** A runner does not remember the isolation level of its transaction. */
const noteStart: ApplyTrap = (startTransaction, runner, args) => {
  const isSavepoint = isInTransaction(runner);
  const result: unknown = Reflect.apply(startTransaction, runner, args);
  return isSavepoint ? result : onResolved(result, () => noteLevel(runner as QueryRunner, args[0]));
};

function noteLevel(runner: QueryRunner, isolationLevel: unknown): void {
  transactionOfRunner(runner)?.noteStart(isolationLevel ?? optionsOf(runner)?.isolationLevel);
}

function transactionOfManager(manager: unknown): TrackedTransaction | undefined {
  const runner = fieldOf(manager, 'queryRunner');
  const isRunner = isInspectable(runner) && inheritsMethods(runner, TYPEORM_QUERY_RUNNER.methods);
  return isRunner ? transactionOfRunner(runner) : undefined;
}

function transactionOfRunner(runner: QueryRunner): TrackedTransaction | undefined {
  const known = latest.get(runner);
  if (known?.isOpen === true) return known;
  if (!isInTransaction(runner)) return undefined;

  const transaction = new TrackedTransaction({ isCounted: true, dialect: optionsOf(runner)?.type });
  if (known === undefined) hookRunner(runner);
  latest.set(runner, transaction);
  return transaction;
}

function hookRunner(runner: QueryRunner): void {
  const countQuery = before(() => latest.get(runner)?.countQuery());
  hookObject(runner, 'query', countQuery);
  hookObject(runner, 'stream', countQuery);

  const endIfOver = (): void => {
    if (!isInTransaction(runner)) latest.get(runner)?.end();
  };
  // The commit awaits the app's `afterTransactionCommit()` subscribers, which may need the transaction's keys.
  if (runner.broadcaster !== undefined) hookObject(runner.broadcaster, 'broadcast', before(endIfOver));
  // With SQLite, all callers share one runner, so a release does not always end the transaction.
  hookObject(runner, 'release', after(endIfOver));

  // If the command fails, `isTransactionActive` stays true.
  const endUnlessSavepoint: ApplyTrap = (finish, self, args) => {
    const transaction = latest.get(runner);
    const isSavepoint = (runner.transactionDepth ?? 1) > 1;
    return onSettled(Reflect.apply(finish, self, args), isSavepoint ? endIfOver : () => transaction?.end());
  };
  hookObject(runner, 'commitTransaction', endUnlessSavepoint);
  hookObject(runner, 'rollbackTransaction', endUnlessSavepoint);
}

function isInTransaction(runner: unknown): boolean {
  return fieldOf(runner, 'isTransactionActive') === true && fieldOf(runner, 'isReleased') !== true;
}

function optionsOf(runner: QueryRunner): DataSource['options'] {
  return (runner.dataSource ?? runner.connection)?.options;
}
