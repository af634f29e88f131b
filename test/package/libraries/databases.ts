// The ways in which apps open transactions, each with the real library. All of them keep one balance.
import { Module, type ModuleMetadata } from '@nestjs/common';
import type { EntityManager } from 'typeorm';
import { eventually } from '../../support/eventually.js';

type Work<Tx> = (tx: Tx) => Promise<unknown>;

export interface Database<Tx = any> {
  readonly parts?: ModuleMetadata;
  /** What the module can see: the transaction around a call, each query, an explicit level, and the first query. */
  readonly sees: readonly ('context' | 'queries' | 'level' | 'first query')[];
  /** Whether all transactions read from a snapshot. */
  readonly alwaysHasSnapshot?: boolean;
  /** Commits if `work` resolves, and rolls back if it rejects. */
  transaction(work: Work<Tx>, level?: 'REPEATABLE READ'): Promise<unknown>;
  savepoint?(tx: Tx, work: Work<Tx>): Promise<unknown>;
  requiresNew?(work: Work<Tx>): Promise<unknown>;
  /** The arguments by which a method can get the transaction. */
  formsOf?(tx: Tx): unknown[];
  read(tx: Tx): Promise<number>;
  write(tx: Tx, balance: number): Promise<unknown>;
  /** Makes the commit or the rollback fail. */
  interrupt?(tx: Tx): Promise<unknown>;
  /** Adds a hook that the next commit awaits, after the database has answered. */
  afterCommit?(tx: Tx, hook: () => Promise<unknown>): void;
  close(): Promise<unknown>;
}

const url = process.env.POSTGRES_URL as string;

async function inSql<Tx>(
  query: (tx: Tx, sql: string) => Promise<any>,
  database: Omit<Database<Tx>, 'read' | 'write'>,
): Promise<Database<Tx>> {
  await database.transaction(async (tx) => {
    await query(tx, 'drop table if exists wallet');
    await query(tx, 'create table wallet as select 0 as balance');
  });
  return {
    read: async (tx) => (await query(tx, 'select balance from wallet'))[0].balance,
    write: (tx, balance) => query(tx, `update wallet set balance = ${balance}`),
    interrupt: (tx) => query(tx, 'select pg_terminate_backend(pg_backend_pid())').catch(() => {}),
    ...database,
  };
}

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

async function typeOrm() {
  const { DataSource, EntitySchema } = await import('typeorm');
  const Wallet = new EntitySchema({ name: 'wallet', columns: { balance: { type: 'int', primary: true } } });
  const dataSource = await new DataSource({ type: 'postgres', url, entities: [Wallet] }).initialize();
  const { afterCommit, subscriber } = commitHooks();
  dataSource.subscribers.push(subscriber);

  const providers = [{ provide: DataSource, useValue: dataSource }];
  const common: Omit<Database<EntityManager>, 'read' | 'write'> = {
    parts: { providers },
    sees: ['context', 'queries', 'level', 'first query'],
    transaction: (work, level) => (level ? dataSource.transaction(level, work) : dataSource.transaction(work)),
    savepoint: (manager, work) => manager.transaction(work),
    requiresNew: (work) => dataSource.transaction(work),
    formsOf: (manager) => [manager, { manager }, manager.queryRunner, manager.getRepository(Wallet)],
    afterCommit,
    close: () => dataSource.destroy(),
  };
  const create = (own: Partial<typeof common>) =>
    inSql<EntityManager>((manager, sql) => manager.query(sql), { ...common, ...own });
  return { DataSource, dataSource, providers, create };
}

function typeOrmRunner({ dataSource, create }: Awaited<ReturnType<typeof typeOrm>>) {
  // Each runner is used for one transaction after another.
  const idle: ReturnType<typeof dataSource.createQueryRunner>[] = [];
  return create({
    sees: ['queries', 'level', 'first query'],
    requiresNew: undefined,
    async transaction(work, level) {
      const runner = idle.pop() ?? dataSource.createQueryRunner();
      await runner.startTransaction(level);
      await manually(
        () => work(runner.manager),
        () => runner.commitTransaction(),
        () => runner.rollbackTransaction(),
      ).finally(() => runner.isReleased || idle.push(runner));
    },
  });
}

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
    transaction: (work: Work<any>, isolationLevel?: string) => run(Propagation.Required, work, { isolationLevel }),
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
  // Only MikroORM 6 runs on Knex, which reports each query.
  const sees: Database['sees'] = 'getKnex' in orm.em ? ['queries', 'level', 'first query'] : ['level'];
  const common: Omit<Database<Manager>, 'read' | 'write'> = {
    parts: { providers: [{ provide: MikroORM, useValue: orm }] },
    sees: ['context', ...sees],
    transaction: (work, level) => orm.em.transactional(work, { isolationLevel: level?.toLowerCase() as any }),
    savepoint: (em, work) => em.transactional(work),
    requiresNew: (work) => orm.em.transactional(work, { propagation: 'requires_new' as any }),
    formsOf: (em) => [em, { em }, em.getRepository(Wallet)],
    afterCommit,
    close: () => orm.close(true),
  };
  const create = (own: Partial<typeof common>) => inSql<Manager>((em, sql) => em.execute(sql), { ...common, ...own });
  return { orm, create, sees };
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
    sees: ['first query'],
    alwaysHasSnapshot: true,
    transaction: (work) => connection.transaction(work),
    formsOf: (session) => [session, { session }],
    read: async (session) => (await Wallet.findOne().session(session).orFail()).balance,
    write: (session, balance) => Wallet.updateOne({}, { balance }, { session }),
    close: () => connection.close(),
  };
  return { admin, connection, database };
}

export const DATABASES: Record<string, () => Promise<Database>> = {
  typeorm: async () => (await typeOrm()).create({}),

  'typeorm-runner': async () => typeOrmRunner(await typeOrm()),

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

  /** As with Prisma or Drizzle, the transaction object shows nothing, and each savepoint has its own. */
  async 'nestjs-cls-other'() {
    const { default: pg } = await import('pg' as string);
    const pool = new pg.Pool({ connectionString: url }).on('connect', (client: any) => client.on('error', () => {}));
    const run = async (client: any, commands: string[], work: () => Promise<unknown>, setTx: (tx: object) => void) => {
      const [begin, commit, rollback] = commands.map((sql) => () => client.query(sql));
      await begin();
      setTx({ client });
      await manually(work, commit, rollback);
    };
    const optionsFactory = () => ({
      getFallbackInstance: () => ({ client: pool }),
      async wrapWithTransaction({ isolationLevel = 'READ COMMITTED' }, work: any, setTx: any) {
        const client = await pool.connect();
        const commands = [`begin isolation level ${isolationLevel}`, 'commit', 'rollback'];
        await run(client, commands, work, setTx).finally(() => client.release());
      },
      wrapWithNestedTransaction: (_options: unknown, work: any, setTx: any, { client }: any) =>
        run(client, ['savepoint s', 'release s', 'rollback to s'], work, setTx),
    });
    return inSql<any>(async ({ client }, sql) => (await client.query(sql)).rows, {
      ...(await nestjsCls({ connection: pool, optionsFactory })),
      sees: ['context', 'level'],
      close: () => pool.end(),
    });
  },

  'mikro-orm': async () => (await mikroOrm()).create({}),

  async 'mikro-orm-fork'() {
    const { orm, create, sees } = await mikroOrm();
    return create({
      sees,
      requiresNew: undefined,
      async transaction(work, level) {
        const em = orm.em.fork();
        await em.begin({ isolationLevel: level?.toLowerCase() as any });
        await manually(
          () => work(em),
          () => em.commit(),
          () => em.rollback(),
        );
      },
    });
  },

  async knex() {
    const knex = (await import('knex')).default({ client: 'pg', connection: url });
    return inSql<import('knex').Knex.Transaction>(async (trx, sql) => (await trx.raw(sql)).rows, {
      sees: ['queries'],
      transaction: (work, level) => knex.transaction(work, { isolationLevel: level?.toLowerCase() as any }),
      savepoint: (trx, work) => trx.transaction(work),
      formsOf: (trx) => [trx, { trx }, { transaction: trx }],
      close: () => knex.destroy(),
    });
  },

  async sequelize() {
    const { Sequelize } = await import('sequelize');
    const sequelize = new Sequelize(url, { logging: false });
    return inSql<import('sequelize').Transaction>(
      async (transaction, sql) => (await sequelize.query(sql, { transaction }))[0],
      {
        sees: ['level'],
        transaction: (work, level) => sequelize.transaction({ isolationLevel: level as any }, work),
        savepoint: (transaction, work) => sequelize.transaction({ transaction }, work),
        formsOf: (transaction) => [transaction, { transaction }],
        afterCommit: (transaction, hook) => transaction.afterCommit(async () => void (await hook())),
        close: () => sequelize.close(),
      },
    );
  },

  mongoose: async () => (await mongoose()).database,

  /** Unlike `connection.transaction()`, this does not retry after a write conflict. */
  async 'mongoose-session'() {
    const { admin, connection, database } = await mongoose();
    // Each session is used for one transaction after another.
    const idle: Awaited<ReturnType<typeof connection.startSession>>[] = [];
    return {
      ...database,
      async transaction(work) {
        const session = idle.pop() ?? (await connection.startSession());
        session.startTransaction();
        await manually(
          () => work(session),
          () => session.commitTransaction(),
          () => session.abortTransaction(),
        ).finally(() => idle.push(session));
      },
      interrupt: (session) => admin.command({ killSessions: [session.id] }),
    };
  },
};
