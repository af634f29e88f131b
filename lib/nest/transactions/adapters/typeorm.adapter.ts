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
  /** TypeORM 1 */
  readonly dataSource?: DataSource;
  /** TypeORM 0.3 */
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
    // The app may have created its runner already. A runner that is never used does not connect.
    withoutMarking(() => (Reflect.getPrototypeOf(dataSource) as DataSource).createQueryRunner.call(dataSource));
  },
  currentOf: ({ manager }) => manager,
  isHandle: (value) => [RUNNER, MANAGER, REPOSITORY].some((methods) => inheritsMethods(value, methods)),
  follow,
};

const withCallback = runsCallback({ outerOf: follow, follow });

/** Each driver has its own class of runners, and only a runner leads to that class. */
const createsRunner = onResult((runner: QueryRunner) => {
  hookRunnerClass(runner);
  awaitStartOn(runner);
});

const hookedClasses = new WeakSet<object>();

function hookRunnerClass(runner: QueryRunner): void {
  // Performance: TypeORM creates a runner for each query.
  if (hookedClasses.has(runner.constructor)) return;

  hookedClasses.add(runner.constructor);
  hookClassOf(runner, 'startTransaction', byHand);
  hookClassOf(runner, 'connect', (connect, self, args) => {
    // `startTransaction()` connects too, before the app's subscribers can run a query.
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
  // A `DataSource` that is not among the providers shows itself here, in time for its next transaction.
  if (dataSource !== undefined && !hookedClasses.has(runner.constructor)) TYPEORM.hook(dataSource);

  // The commit awaits the app's `afterTransactionCommit()` subscribers, which may need the transaction's keys.
  if (!wasHandle(runner) && runner.broadcaster !== undefined) {
    const endIfOver = before(() => isInTransaction(runner) || openTransactionOf(runner)?.end());
    hookObject(runner.broadcaster, 'broadcast', endIfOver);
  }

  const transaction = new TrackedTransaction(dataSource?.options?.type);
  transaction.endWith((end) => closeOf(runner.databaseConnection)(end));
  return link(runner, transaction, RUNNER_HOOKS);
}

const endsIfOver = ends((runner: QueryRunner) => !isInTransaction(runner));

/** If the command fails, `isTransactionActive` stays true. */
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
  // With SQLite, all callers share one runner, so a release does not always end the transaction.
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
