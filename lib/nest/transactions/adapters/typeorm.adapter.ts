/*
 * TypeORM 0.3 and 1, also under typeorm-transactional. A transaction belongs to a query runner.
 *
 * Undocumented: a runner's `transactionDepth`, `databaseConnection` and `broadcaster`, and a repository's
 * `queryRunner`.
 */
import type { Adapter } from '../adapter.interface.js';
import { runsCallback } from '../callback-marks.js';
import {
  closeOf,
  commits,
  ends,
  link,
  openTransactionOf,
  rollsBack,
  sends,
  wasHandle,
  type HandleHook,
} from '../handles.js';
import { fieldOf, inheritsMethods, tryRead } from '../inspection.js';
import { before, hookClassOf, hookObject, onResult } from '../method-hooks.js';
import { awaitStartOn, startsByHand, withoutMarking } from '../start-marks.js';
import { TrackedTransaction } from '../tracked-transaction.js';

interface DataSource {
  /** typeorm-transactional makes this the manager of the current async context. */
  readonly manager: object;
  readonly options?: { readonly type?: unknown; readonly isolationLevel?: unknown };
  createQueryRunner(): unknown;
}

interface QueryRunner {
  /** The runner's `DataSource` in TypeORM 1. */
  readonly dataSource?: DataSource;
  /** The runner's `DataSource` in TypeORM 0.3. */
  readonly connection?: DataSource;
  readonly isTransactionActive?: boolean;
  readonly isReleased?: boolean;
  readonly databaseConnection?: unknown;
  readonly broadcaster?: object;
  /** Above 1 inside a savepoint. */
  readonly transactionDepth?: number;
  rollbackTransaction?(): Promise<void>;
}

const RUNNER = ['startTransaction', 'commitTransaction', 'rollbackTransaction', 'release', 'query'];
const MANAGER = ['getRepository', 'createQueryBuilder', 'transaction', 'release'];
const REPOSITORY = ['createQueryBuilder', 'findOneByOrFail', 'extend'];

export const TYPEORM: Adapter<DataSource, object> = {
  isClient: (value) => inheritsMethods(value, ['createQueryRunner', 'createEntityManager']),
  hook(dataSource) {
    // `DataSource.transaction()` and typeorm-transactional call this method too.
    hookClassOf(dataSource.manager, 'transaction', withCallback);
    hookClassOf(dataSource, 'createQueryRunner', createsRunner);
    // The app may already have a query runner, so hook the runner class now, through a throwaway runner. A runner that
    // is never used does not open a connection.
    withoutMarking(() => (Reflect.getPrototypeOf(dataSource) as DataSource).createQueryRunner.call(dataSource));
  },
  currentOf: ({ manager }) => manager,
  isHandle: (value) => [RUNNER, MANAGER, REPOSITORY].some((methods) => inheritsMethods(value, methods)),
  follow,
};

const withCallback = runsCallback({ outerOf: follow, follow });

/** The hook for `createQueryRunner()`. Each driver has its own runner class, which is only reachable from a runner. */
const createsRunner = onResult((runner: QueryRunner) => {
  hookRunnerClass(runner);
  awaitStartOn(runner);
});

const hookedClasses = new WeakSet<object>();

function hookRunnerClass(runner: QueryRunner): void {
  // Performance: TypeORM creates a runner for each query, so only hook the first one of each class.
  if (hookedClasses.has(runner.constructor)) return;

  hookedClasses.add(runner.constructor);
  hookClassOf(runner, 'startTransaction', byHand);
  hookClassOf(runner, 'connect', (connect, self, args) => {
    // `startTransaction()` calls `connect()` before the app's subscribers can run a query. Following the transaction
    // from here on makes sure that their queries are counted.
    if (isInTransaction(self as QueryRunner)) tryRead(() => follow(self as QueryRunner));
    else awaitStartOn(self as QueryRunner);
    return Reflect.apply(connect, self, args) as unknown;
  });
}

const byHand = startsByHand({
  isSkipped: isInTransaction,
  follow: (runner: QueryRunner, [level]) =>
    follow(runner)?.noteLevel(level ?? dataSourceOf(runner)?.options?.isolationLevel),
});

function follow(handle: object): TrackedTransaction | undefined {
  const runner = fieldOf(handle, 'queryRunner') ?? handle;
  const known = openTransactionOf(runner);
  if (known !== undefined || fieldOf(runner, 'isTransactionActive') !== true) return known;

  return inheritsMethods(runner, RUNNER) && isInTransaction(runner) ? track(runner) : undefined;
}

function track(runner: QueryRunner): TrackedTransaction {
  const dataSource = dataSourceOf(runner);
  // If the `DataSource` is not a provider, it has not been hooked yet. Hook it now, for its next transactions.
  if (dataSource !== undefined && !hookedClasses.has(runner.constructor)) TYPEORM.hook(dataSource);

  // `commitTransaction()` awaits the app's `afterTransactionCommit()` subscribers, which may need the locks that the
  // transaction keeps. So end the transaction before TypeORM broadcasts that event.
  if (!wasHandle(runner) && runner.broadcaster !== undefined) {
    const endIfOver = before(() => isInTransaction(runner) || openTransactionOf(runner)?.end());
    hookObject(runner.broadcaster, 'broadcast', endIfOver);
  }

  const transaction = new TrackedTransaction(dataSource?.options?.type);
  transaction.endWith((end) => closeOf(runner.databaseConnection)(end));
  return link(runner, transaction, RUNNER_HOOKS);
}

const endsIfOver = ends((runner: QueryRunner) => !isInTransaction(runner));

/**
 * An outermost commit or rollback always ends the transaction. `isTransactionActive` cannot decide that, because it
 * stays true if the command fails. Inside a savepoint, the transaction only ends if the runner says so.
 */
const endsUnlessSavepoint: HandleHook = (runner: QueryRunner) => (method, self, args) =>
  (isOutermost(runner) ? ends() : endsIfOver)(runner)(method, self, args);

const RUNNER_HOOKS = {
  query: sends(),
  stream: sends(),
  commitTransaction: [
    endsUnlessSavepoint,
    commits((runner: QueryRunner) => runner.rollbackTransaction?.(), isOutermost),
  ],
  rollbackTransaction: [endsUnlessSavepoint, rollsBack],
  // With SQLite, all callers share one runner, so one caller's `release()` does not always end the transaction.
  release: endsIfOver,
};

function isOutermost({ transactionDepth = 1 }: QueryRunner): boolean {
  return transactionDepth <= 1;
}

function isInTransaction({ isTransactionActive, isReleased }: QueryRunner): boolean {
  return isTransactionActive === true && isReleased !== true;
}

function dataSourceOf(runner: QueryRunner): DataSource | undefined {
  return runner.dataSource ?? runner.connection;
}
