// The ways in which apps open transactions, each with the real library. All of them keep one balance.
import { createRequire } from 'node:module';
import { Module, type ModuleMetadata } from '@nestjs/common';
import pg from 'pg';
import type { EntityManager } from 'typeorm';
import { eventually } from '../../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';

type Work<Tx> = (tx: Tx) => Promise<unknown>;
export type Level = 'REPEATABLE READ' | 'READ COMMITTED';
type Server = 'postgres' | 'mariadb';

export interface Database<Tx = any> {
  /** The library's client, which the app has as a provider. */
  readonly client: object;
  /** Replaces that provider. */
  readonly parts?: ModuleMetadata;
  /** Whether the app begins and ends a transaction itself. */
  readonly isByHand?: boolean;
  /** Set for a library that the module does not know. */
  readonly isUncounted?: boolean;
  /** Whether transactions read from a snapshot by default, or whatever their level. */
  readonly snapshot?: 'by default' | 'always';
  /** When the module learns that the database has closed the connection. Default: at once. */
  readonly noticesClose?: 'next query' | 'timeout' | 'never';
  /** Commits if `work` resolves, and rolls back if it rejects. Only Prisma has a `timeout`. */
  transaction(work: Work<Tx>, level?: Level, timeout?: number): Promise<unknown>;
  savepoint?(tx: Tx, work: Work<Tx>): Promise<unknown>;
  requiresNew?(work: Work<Tx>): Promise<unknown>;
  /** The arguments by which a method can get the transaction. */
  formsOf(tx: Tx): unknown[];
  read(tx: Tx): Promise<number>;
  write(tx: Tx, balance: number): Promise<unknown>;
  /** Makes the database end the transaction, so that its commit or rollback fails. */
  interrupt(tx: Tx): Promise<unknown>;
  /** Makes the next commit fail with an unknown result, so that the driver repeats it. */
  dropCommit?(): Promise<unknown>;
  /** The two commands of a transaction that was opened by hand. */
  commitAndRollBack?(tx: Tx): [commit: () => Promise<unknown>, rollBack: () => Promise<unknown>];
  /** Adds a hook that the next commit awaits, after the database has answered. */
  afterCommit?(tx: Tx, hook: () => Promise<unknown>): void;
  close(): Promise<unknown>;
}

type SqlDatabase<Tx> = Omit<Database<Tx>, 'read' | 'write' | 'interrupt' | 'formsOf'> & Partial<Database<Tx>>;

const URLS = { postgres: process.env.POSTGRES_URL as string, mariadb: process.env.MARIADB_URL as string };
const url = URLS.postgres;

/** Runs one statement on a connection of its own. */
async function asAdmin(server: Server, sql: string): Promise<void> {
  const mysql = await import('mysql2/promise');
  const admin: any = server === 'postgres' ? new pg.Client(url) : await mysql.createConnection(URLS.mariadb);
  if (server === 'postgres') await admin.connect();
  await admin.query(sql).finally(() => admin.end());
}

async function inSql<Tx>(
  query: (tx: Tx, sql: string) => Promise<any>,
  database: SqlDatabase<Tx>,
  server: Server = 'postgres',
): Promise<Database<Tx>> {
  await asAdmin(server, 'drop table if exists wallet');
  await asAdmin(server, 'create table wallet as select 1 as id, 0 as balance');
  return {
    snapshot: server === 'mariadb' ? 'by default' : undefined,
    formsOf: (tx) => [tx, { tx }],
    read: async (tx) => (await query(tx, 'select balance from wallet'))[0].balance,
    write: (tx, balance) => query(tx, `update wallet set balance = ${balance}`),
    async interrupt(tx) {
      const [{ id }] = await query(tx, `select ${server === 'postgres' ? 'pg_backend_pid' : 'connection_id'}() as id`);
      await asAdmin(server, server === 'postgres' ? `select pg_terminate_backend(${id}, 10000)` : `kill ${id}`);
    },
    ...database,
  };
}

/** Without these listeners, a broken connection would end the process. */
function createPool() {
  return new pg.Pool({ connectionString: url })
    .on('error', () => {})
    .on('connect', (client) => client.on('error', () => {}));
}

const lowerCase = (level?: Level): any => level?.toLowerCase();
const pascalCase = (level?: Level): any =>
  level && { 'REPEATABLE READ': 'RepeatableRead', 'READ COMMITTED': 'ReadCommitted' }[level];

/** Runs `work` between the explicit commands of a library. */
async function manually(
  work: () => Promise<unknown>,
  commit: () => Promise<unknown>,
  rollback: () => Promise<unknown>,
) {
  try {
    await work();
  } catch (error) {
    await rollback();
    throw error;
  }
  await commit();
}

/** Creates a subscriber for TypeORM or MikroORM that calls each added hook once. */
function commitHooks() {
  const hooks: (() => Promise<unknown>)[] = [];
  return {
    afterCommit: (_tx: unknown, hook: () => Promise<unknown>) => void hooks.push(hook),
    subscriber: { afterTransactionCommit: async () => void (await hooks.pop()?.()) },
  };
}

async function typeOrm(server: Server = 'postgres') {
  const { DataSource, EntitySchema } = await import('typeorm');
  const Wallet = new EntitySchema({ name: 'wallet', columns: { balance: { type: 'int', primary: true } } });
  const dataSource = await new DataSource({
    type: server as 'postgres',
    url: URLS[server],
    entities: [Wallet],
  }).initialize();
  const { afterCommit, subscriber } = commitHooks();
  dataSource.subscribers.push(subscriber);

  const providers = [{ provide: DataSource, useValue: dataSource }];
  const common: SqlDatabase<EntityManager> = {
    client: dataSource,
    transaction: (work, level) => (level ? dataSource.transaction(level, work) : dataSource.transaction(work)),
    savepoint: (manager, work) => manager.transaction(work),
    requiresNew: (work) => dataSource.transaction(work),
    formsOf: (manager) => [manager, { manager }, manager.queryRunner, manager.getRepository(Wallet)],
    afterCommit,
    close: () => dataSource.destroy(),
  };
  const create = (own: Partial<typeof common>) =>
    inSql<EntityManager>((manager, sql) => manager.query(sql), { ...common, ...own }, server);
  return { DataSource, dataSource, providers, create };
}

function typeOrmRunner({ dataSource, create }: Awaited<ReturnType<typeof typeOrm>>) {
  // Each runner is used for one transaction after another.
  const idle: ReturnType<typeof dataSource.createQueryRunner>[] = [];
  return create({
    isByHand: true,
    commitAndRollBack: ({ queryRunner }) => [
      () => queryRunner!.commitTransaction(),
      () => queryRunner!.rollbackTransaction(),
    ],
    async transaction(work, level) {
      const runner = idle.pop() ?? dataSource.createQueryRunner();
      await runner.startTransaction(level);
      await manually(
        () => work(runner.manager),
        () => runner.commitTransaction(),
        () => runner.rollbackTransaction(),
      ).finally(() => (runner.isTransactionActive || idle.length > 2 ? runner.release() : idle.push(runner)));
    },
  });
}

async function prisma(server: Server, extend = (client: any) => client) {
  const provider = server === 'postgres' ? 'postgresql' : 'mysql';
  const { PrismaClient } = createRequire(import.meta.url)(`../../../prisma/${provider}/client/index.js`);
  const adapter =
    server === 'postgres'
      ? new (await import('@prisma/adapter-pg')).PrismaPg({ connectionString: url })
      : new (await import('@prisma/adapter-mariadb')).PrismaMariaDb(URLS.mariadb.replace('mysql:', 'mariadb:'));
  class PrismaService extends PrismaClient {}
  const client = extend(Reflect.construct(PrismaService, [{ adapter }]));

  return inSql<any>(
    (tx, sql) => tx.$queryRawUnsafe(sql),
    {
      client,
      noticesClose: 'timeout',
      transaction: (work, level, timeout = HANG_TIMEOUT_MS) =>
        client.$transaction(work, { isolationLevel: pascalCase(level), timeout, maxWait: HANG_TIMEOUT_MS }),
      savepoint: (tx, work) => tx.$transaction(work),
      requiresNew: (work) => client.$transaction(work),
      read: async (tx) => (await tx.wallet.findUniqueOrThrow({ where: { id: 1 } })).balance,
      write: (tx, balance) => tx.wallet.updateMany({ data: { balance } }),
      close: () => client.$disconnect(),
    },
    server,
  );
}

async function drizzle(client: any, rowsOf: (result: any) => unknown, server?: Server) {
  const { sql } = await import('drizzle-orm');
  return inSql<any>(
    async (tx, text) => rowsOf(await tx.execute(sql.raw(text))),
    {
      client,
      transaction: (work, level) => client.transaction(work, level && { isolationLevel: lowerCase(level) }),
      savepoint: (tx, work) => tx.transaction(work),
      requiresNew: (work) => client.transaction(work),
      read: async (tx) => (await tx.select({ balance: sql`balance` }).from(sql`wallet`))[0].balance,
      // postgres.js would wait for the connection that a test has broken.
      close: () => (typeof client.$client === 'function' ? client.$client.end({ timeout: 0 }) : client.$client.end()),
    },
    server,
  );
}

async function kysely() {
  const { Kysely, PostgresDialect, sql } = await import('kysely');
  const pool = createPool();
  const client = new Kysely({ dialect: new PostgresDialect({ pool }) });
  const atLevel = (builder: any, level?: Level) =>
    (level ? builder.setIsolationLevel(lowerCase(level)) : builder).setAccessMode('read write');
  const common: SqlDatabase<any> = {
    client,
    noticesClose: 'next query',
    transaction: (work, level) => atLevel(client.transaction(), level).execute(work),
    requiresNew: (work) => client.transaction().execute(work),
    formsOf: (trx) => [trx, { trx }, trx.withSchema('public')],
    close: () => client.destroy(),
  };
  const create = (own: Partial<typeof common>) =>
    inSql<any>(async (trx, text) => (await sql.raw(text).execute(trx)).rows, { ...common, ...own });
  return { client, pool, atLevel, create };
}

async function knex(isByHand: boolean) {
  const client = (await import('knex')).default({ client: 'pg', connection: url });
  const run = async (parent: any, work: Work<any>, options = {}) => {
    if (!isByHand) return parent.transaction(work, options);

    const trx = await parent.transaction(undefined, options);
    await manually(
      () => work(trx),
      () => trx.commit().then(() => trx.executionPromise),
      () => trx.rollback(),
    );
  };
  return inSql<any>(async (trx, sql) => (await trx.raw(sql)).rows, {
    client,
    isByHand,
    transaction: (work, level) => run(client, work, { isolationLevel: lowerCase(level) }),
    savepoint: run,
    requiresNew: (work) => client.transaction(work),
    commitAndRollBack: isByHand ? (trx) => [async () => trx.commit(), async () => trx.rollback()] : undefined,
    formsOf: (trx) => [trx, { trx }, { transaction: trx }],
    close: () => client.destroy(),
  });
}

async function sequelize(isByHand: boolean) {
  const client = new (await import('sequelize')).Sequelize(url, { logging: false, pool: { max: 10 } });
  const run = async (options: object, work: Work<any>) => {
    if (!isByHand) return client.transaction(options, work);

    const transaction = await client.transaction(options);
    await manually(
      () => work(transaction),
      () => transaction.commit(),
      () => transaction.rollback(),
    );
  };
  return inSql<import('sequelize').Transaction>(
    async (transaction, sql) => (await client.query(sql, { transaction }))[0],
    {
      client,
      isByHand,
      commitAndRollBack: (transaction) => [() => transaction.commit(), () => transaction.rollback()],
      transaction: (work, isolationLevel) => run({ isolationLevel }, work),
      savepoint: (transaction, work) => run({ transaction }, work),
      requiresNew: (work) => client.transaction(work),
      formsOf: (transaction) => [transaction, { transaction }],
      afterCommit: (transaction, hook) => transaction.afterCommit(async () => void (await hook())),
      close: () => client.close(),
    },
  );
}

/** Runs `work` between three statements: the one that begins, and the two that end. */
async function betweenStatements(client: any, statements: string[], work: () => Promise<unknown>) {
  const [begin, commit, rollback] = statements.map((sql) => () => client.query(sql));
  await begin();
  await manually(work, commit, rollback);
}

const SAVEPOINT = ['savepoint s', 'release s', 'rollback to s'];

/** Also starts the plugin in an app of its own, because the table is created before any test's app has a host. */
async function nestjsCls(adapter: any, providers: any[] = []) {
  const { ClsPluginTransactional, Propagation, TransactionHost } = await import('@nestjs-cls/transactional');
  const { ClsModule } = await import('nestjs-cls');
  const { NestFactory } = await import('@nestjs/core');
  @Module({ providers, exports: providers })
  class DatabaseModule {}
  const plugins = [new ClsPluginTransactional({ imports: [DatabaseModule], adapter })];
  const module = ClsModule.forRoot({ plugins });
  await NestFactory.createApplicationContext(module, { logger: false });

  const run = (propagation: (typeof Propagation)[keyof typeof Propagation], work: Work<any>, options = {}) => {
    const host = TransactionHost.getInstance<any>();
    return host.withTransaction(propagation, options, () => work(host.tx));
  };
  return {
    parts: { imports: [module] },
    transaction: (work: Work<any>, isolationLevel?: string, timeout?: number) =>
      run(Propagation.Required, work, { isolationLevel, timeout }),
    savepoint: (_tx: unknown, work: Work<any>) => run(Propagation.Nested, work),
    requiresNew: (work: Work<any>) => run(Propagation.RequiresNew, work),
  };
}

async function mikroOrm() {
  const { EntitySchema, MikroORM } = await import('@mikro-orm/postgresql');
  const Wallet = new EntitySchema({ name: 'Wallet', properties: { balance: { type: 'integer', primary: true } } });
  const orm = await MikroORM.init({ clientUrl: url, entities: [Wallet] });
  const { afterCommit, subscriber } = commitHooks();
  orm.em.getEventManager().registerSubscriber(subscriber);

  type Manager = typeof orm.em;
  const common: SqlDatabase<Manager> = {
    client: orm,
    transaction: (work, level) => orm.em.transactional(work, { isolationLevel: lowerCase(level) }),
    savepoint: (em, work) => em.transactional(work),
    requiresNew: (work) => orm.em.transactional(work, { propagation: 'requires_new' as any }),
    formsOf: (em) => [em, { em }, em.getRepository(Wallet)],
    afterCommit,
    close: () => orm.close(true),
  };
  const create = (own: Partial<typeof common>) => inSql<Manager>((em, sql) => em.execute(sql), { ...common, ...own });
  return { orm, create };
}

async function mongoose() {
  const { default: library } = await import('mongoose');
  const connection = await library.createConnection(process.env.MONGODB_URL as string).asPromise();
  const admin = connection.getClient().db('admin');
  if (!(await admin.command({ hello: 1 })).setName) await admin.command({ replSetInitiate: {} });
  await eventually(async () => (await admin.command({ hello: 1 })).isWritablePrimary);

  const Wallet = connection.model('Wallet', new library.Schema({ balance: { type: Number, required: true } }));
  await Wallet.init();
  await Wallet.updateOne({}, { balance: 0 }, { upsert: true });
  const database: Database<Awaited<ReturnType<typeof connection.startSession>>> = {
    client: connection,
    snapshot: 'always',
    interrupt: (session) => admin.command({ killSessions: [session.id] }),
    transaction: (work) => connection.transaction(work),
    // The driver itself repeats a commit once.
    dropCommit: () =>
      admin.command({
        configureFailPoint: 'failCommand',
        mode: { times: 2 },
        data: { failCommands: ['commitTransaction'], closeConnection: true },
      }),
    formsOf: (session) => [session, { session }],
    read: async (session) => (await Wallet.findOne().session(session).orFail()).balance,
    write: (session, balance) => Wallet.updateOne({}, { balance }, { session }),
    close: () => connection.close(),
  };
  return { connection, database };
}

export const DATABASES: Record<string, () => Promise<Database>> = {
  typeorm: async () => (await typeOrm()).create({}),
  'typeorm-mariadb': async () => (await typeOrm('mariadb')).create({}),
  'typeorm-runner': async () => typeOrmRunner(await typeOrm()),
  'typeorm-runner-mariadb': async () => typeOrmRunner(await typeOrm('mariadb')),

  /** A helper awaits the connection, and then starts the transaction. */
  async 'typeorm-unit-of-work'() {
    const { dataSource, create } = await typeOrm();
    const begin = async (level?: Level) => {
      const runner = dataSource.createQueryRunner();
      await runner.connect();
      await runner.startTransaction(level);
      return runner;
    };
    return create({
      isByHand: true,
      async transaction(work, level) {
        const runner = await begin(level);
        await manually(
          () => work(runner.manager),
          () => runner.commitTransaction(),
          () => runner.rollbackTransaction(),
        ).finally(() => runner.release());
      },
    });
  },

  async 'typeorm-transactional'() {
    const library = await import('typeorm-transactional');
    library.initializeTransactionalContext({ storageDriver: library.StorageDriver.AUTO });
    const { dataSource, create } = await typeOrm();
    library.addTransactionalDataSource(dataSource);

    const run = (work: Work<EntityManager>, options: object) =>
      library.runInTransaction(() => work(dataSource.manager), options);
    return create({
      transaction: (work, isolationLevel) => run(work, { isolationLevel }),
      requiresNew: (work) => run(work, { propagation: library.Propagation.REQUIRES_NEW }),
    });
  },

  async 'nestjs-cls-typeorm'() {
    const { TransactionalAdapterTypeOrm } = await import('@nestjs-cls/transactional-adapter-typeorm');
    const { DataSource, providers, create } = await typeOrm();
    return create(await nestjsCls(new TransactionalAdapterTypeOrm({ dataSourceToken: DataSource }), providers));
  },

  /** The published adapters for TypeORM and for Prisma need different versions of the plugin. */
  async 'nestjs-cls-prisma'() {
    const database = await prisma('postgres');
    const optionsFactory = (client: object) => ({
      getFallbackInstance: () => client,
      wrapWithTransaction: ({ isolationLevel, timeout }: any, work: any, setTx: any) =>
        database.transaction((tx) => (setTx(tx), work()), isolationLevel, timeout),
      wrapWithNestedTransaction: (_options: unknown, work: any, setTx: any, tx: any) => {
        setTx(tx);
        return betweenStatements({ query: (sql: string) => tx.$executeRawUnsafe(sql) }, SAVEPOINT, work);
      },
    });
    const providers = [{ provide: 'PRISMA', useValue: database.client }];
    return { ...database, ...(await nestjsCls({ connectionToken: 'PRISMA', optionsFactory }, providers)) };
  },

  /** A library that the module does not know. Its transaction object shows nothing, and each savepoint has its own. */
  async 'nestjs-cls-other'() {
    const pool = createPool();
    const run = (client: any, statements: string[], work: () => Promise<unknown>, setTx: (tx: object) => void) =>
      betweenStatements(client, statements, () => (setTx({ query: (sql: string) => client.query(sql) }), work()));
    const optionsFactory = () => ({
      getFallbackInstance: () => ({}),
      async wrapWithTransaction({ isolationLevel = 'READ COMMITTED' }, work: any, setTx: any) {
        const client = await pool.connect();
        const statements = [`begin isolation level ${isolationLevel}`, 'commit', 'rollback'];
        await run(client, statements, work, setTx).finally(() => client.release());
      },
      wrapWithNestedTransaction: (_options: unknown, work: any, setTx: any, tx: any) => run(tx, SAVEPOINT, work, setTx),
    });
    return inSql<any>(async (tx, sql) => (await tx.query(sql)).rows, {
      ...(await nestjsCls({ connection: {}, optionsFactory })),
      client: pool,
      isUncounted: true,
      noticesClose: 'never',
      close: () => pool.end(),
    });
  },

  prisma: () => prisma('postgres'),
  'prisma-mariadb': () => prisma('mariadb'),
  'prisma-extended': () =>
    prisma('postgres', (client) =>
      client.$extends({ query: { $allOperations: ({ args, query }: any) => query(args) } }),
    ),

  async 'prisma-8'() {
    const builder: any = await import('@prisma/orm-postgres/contract-builder');
    const { default: postgres }: any = await import('@prisma/orm-postgres/runtime');
    const contract = builder.defineContract(
      { requiredCapabilities: [...builder.postgres15, ...builder.postgresDriver] },
      ({ field, model, type }: any) => {
        const fields = { id: field.column(type.Int()).id(), balance: field.column(type.Int()) };
        return { models: { Wallet: model('Wallet', { fields }).sql({ table: 'wallet' }) } };
      },
    );
    const pool = createPool();
    const client = postgres({ contract, pg: pool, verifyMarker: false });
    return inSql<any>(() => Promise.resolve(), {
      client,
      noticesClose: 'timeout',
      transaction: (work, level, timeout) => client.transaction(work, { isolationLevel: pascalCase(level), timeout }),
      savepoint: (tx, work) => tx.transaction(work),
      requiresNew: (work) => client.transaction(work),
      read: async (tx) => (await tx.orm.public.Wallet.first()).balance,
      write: (tx, balance) => tx.execute(tx.sql.public.wallet.update({ balance }).build()),
      interrupt: () =>
        asAdmin(
          'postgres',
          "select pg_terminate_backend(pid, 10000) from pg_stat_activity where state = 'idle in transaction'",
        ),
      close: () => client.close().then(() => pool.end()),
    });
  },

  drizzle: async () => drizzle((await import('drizzle-orm/node-postgres')).drizzle(createPool()), ({ rows }) => rows),
  'drizzle-postgres-js': async () => drizzle((await import('drizzle-orm/postgres-js')).drizzle(url), (rows) => rows),
  async 'drizzle-mariadb'() {
    const pool = (await import('mysql2/promise')).createPool(URLS.mariadb);
    return drizzle((await import('drizzle-orm/mysql2')).drizzle(pool), ([rows]) => rows, 'mariadb');
  },

  'mikro-orm': async () => (await mikroOrm()).create({}),

  async 'mikro-orm-fork'() {
    const { orm, create } = await mikroOrm();
    return create({
      isByHand: true,
      async transaction(work, level) {
        const em = orm.em.fork();
        await em.begin({ isolationLevel: lowerCase(level) });
        await manually(
          () => work(em),
          () => em.commit(),
          () => em.rollback(),
        );
      },
    });
  },

  kysely: async () => (await kysely()).create({}),

  /** Both libraries are hooked, and each sees the same transaction. */
  async 'kysely-and-pool'() {
    const { client, pool, create } = await kysely();
    return create({ client: { client, pool }, noticesClose: undefined });
  },

  async 'kysely-by-hand'() {
    const { client, atLevel, create } = await kysely();
    return create({
      isByHand: true,
      commitAndRollBack: (trx: any) => [() => trx.commit().execute(), () => trx.rollback().execute()],
      async transaction(work, level) {
        const trx = await atLevel(client.startTransaction(), level).execute();
        const rollback = () => trx.rollback().execute();
        // Only a rollback returns the connection after a failed commit.
        const commit = () =>
          trx
            .commit()
            .execute()
            .catch((error: unknown) => rollback().finally(() => Promise.reject(error)));
        await manually(() => work(trx), commit, rollback);
      },
      async savepoint(trx, work) {
        const inner = await trx.savepoint('s').execute();
        await manually(
          () => work(inner),
          () => inner.releaseSavepoint('s').execute(),
          () => inner.rollbackToSavepoint('s').execute(),
        );
      },
    });
  },

  knex: () => knex(false),
  'knex-by-hand': () => knex(true),
  sequelize: () => sequelize(false),
  'sequelize-by-hand': () => sequelize(true),

  pg() {
    const pool = createPool();
    return inSql<pg.PoolClient>(async (client, sql) => (await client.query(sql)).rows, {
      client: pool,
      isByHand: true,
      commitAndRollBack: (client) => [() => client.query('select 1; commit;'), () => client.query('rollback')],
      async transaction(work, level) {
        const client = await pool.connect();
        const statements = [level ? `BEGIN ISOLATION LEVEL ${level}` : 'BEGIN', 'COMMIT', 'ROLLBACK'];
        await betweenStatements(client, statements, () => work(client)).finally(() => client.release());
      },
      savepoint: (client, work) => betweenStatements(client, SAVEPOINT, () => work(client)),
      formsOf: (client) => [client, { client }],
      close: () => pool.end(),
    });
  },

  mongoose: async () => (await mongoose()).database,

  /** Unlike `connection.transaction()`, this does not retry after a write conflict. */
  async 'mongoose-session'() {
    const { connection, database } = await mongoose();
    // Each session is used for one transaction after another.
    const idle: Awaited<ReturnType<typeof connection.startSession>>[] = [];
    return {
      ...database,
      isByHand: true,
      commitAndRollBack: (session) => [() => session.commitTransaction(), () => session.abortTransaction()],
      async transaction(work) {
        const session = idle.pop() ?? (await connection.startSession());
        session.startTransaction();
        const commit = () => session.commitTransaction();
        await manually(
          () => work(session),
          () =>
            commit().catch((error) =>
              error.hasErrorLabel('UnknownTransactionCommitResult') ? commit() : Promise.reject(error),
            ),
          () => session.abortTransaction(),
        ).finally(() => idle.push(session));
      },
    };
  },
};
