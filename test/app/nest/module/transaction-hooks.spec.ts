// What the hooks for database libraries must leave alone. `test/package/libraries` runs the real libraries.
import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, jest } from '@jest/globals';
import {
  Controller,
  Inject,
  Injectable,
  Module,
  Post,
  Scope,
  UseInterceptors,
  type NestInterceptor,
  type Provider,
} from '@nestjs/common';
import { LazyModuleLoader } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import request from 'supertest';
import { cleanUp } from '../../../support/clean-up.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp } from '../../../support/http-app.js';
import { startContext } from '../../../support/nest-context.js';

type Work = () => unknown;

/** Defines stand-ins for the libraries. Each test needs its own, because a hook stays on its class. */
function defineLibraries() {
  const transactions = new AsyncLocalStorage<object>();

  /** `@nestjs-cls/transactional`, with a transaction object that shows nothing, like that of Prisma. */
  class TransactionHost {
    get tx(): unknown {
      return transactions.getStore();
    }

    isTransactionActive(): boolean {
      return transactions.getStore() !== undefined;
    }

    withTransaction(work: Work): unknown {
      if (typeof work !== 'function') throw new TypeError('No callback.');
      return this.isTransactionActive() ? work() : nextTurn().then(() => transactions.run({}, work));
    }
  }

  /** MikroORM */
  class EntityManager {
    getContext(): this {
      return this;
    }

    getTransactionContext(): unknown {
      return transactions.getStore();
    }

    isInTransaction(): void {}

    async transactional(work: (em: this) => unknown): Promise<unknown> {
      return transactions.run({}, work, this);
    }
  }

  return { TransactionHost, EntityManager };
}

/** TypeORM */
class QueryRunner {
  isTransactionActive = true;

  async startTransaction(): Promise<void> {}
  async rollbackTransaction(): Promise<void> {}
  async release(): Promise<void> {}

  async commitTransaction(): Promise<string> {
    this.isTransactionActive = false;
    return 'committed';
  }

  query(sql: string): string {
    if (sql === '') throw new SyntaxError('No query.');
    return 'rows';
  }
}

@Injectable()
class Wallets {
  @WithLock('wallet')
  async run(work: Work, _given?: unknown): Promise<unknown> {
    return work();
  }
}

const work = (): string => 'paid';

const refuse = (): never => {
  throw new Error('There is no request.');
};

async function expectKeptUntilEnd(locks: RedisLockService, inTransaction: (work: Work) => unknown): Promise<void> {
  const heldAfterRelease = await inTransaction(() =>
    locks.withLock('wallet', work).then(() => locks.inspect('wallet')),
  );

  expect(heldAfterRelease).not.toBeNull();
  await eventually(async () => (await locks.inspect('wallet')) === null);
}

describe('a library is found', () => {
  it('in the manager of a repository, beside providers that are mocks or cannot be inspected', async () => {
    const { EntityManager } = defineLibraries();
    const em = new EntityManager();
    class DataSource {
      get manager(): never {
        return refuse();
      }

      createQueryRunner(): void {}
      createEntityManager(): void {}
    }
    const providers: Provider[] = [
      DataSource,
      { provide: 'user', useFactory: () => new Proxy({}, { getOwnPropertyDescriptor: refuse }) },
      { provide: 'mock', useValue: { em: { transactional: refuse, getTransactionContext: refuse } } },
      { provide: 'wallets', useValue: { em } },
    ];
    const { locks } = await startContext({ providers });

    await expectKeptUntilEnd(locks, (body) => em.transactional(body));
  });

  it('in a field that a provider sets in onModuleInit()', async () => {
    const { EntityManager } = defineLibraries();
    @Injectable()
    class Database {
      manager?: InstanceType<typeof EntityManager>;

      async onModuleInit(): Promise<void> {
        await nextTurn();
        this.manager = new EntityManager();
      }
    }
    const { app, locks } = await startContext({ providers: [Database] });

    await expectKeptUntilEnd(locks, (body) => app.get(Database).manager?.transactional(body));
  });

  it('in a field of a request-scoped provider, although the first request has no tenant', async () => {
    const { EntityManager } = defineLibraries();
    const managers = [undefined, new EntityManager()];
    @Injectable({ scope: Scope.REQUEST })
    class Tenant {
      readonly manager = managers.shift();
    }
    const { app, locks } = await startContext({ providers: [Tenant] });
    await app.resolve(Tenant);
    const { manager } = await app.resolve(Tenant);

    await expectKeptUntilEnd(locks, (body) => manager?.transactional(body));
  });

  it('in a testing module that has not started, from its first lock on', async () => {
    const { TransactionHost } = defineLibraries();
    const metadata = { imports: [RedisLockTestingModule.forRoot()], providers: [TransactionHost] };
    const app = await Test.createTestingModule(metadata).compile();
    cleanUp(() => app.close());
    const locks = app.get(RedisLockService);

    await locks.withLock('first', work);
    await expectKeptUntilEnd(locks, (body) => app.get(TransactionHost).withTransaction(body));
  });

  it('in a lazy module, from the next lock on', async () => {
    const { TransactionHost } = defineLibraries();
    @Module({ providers: [TransactionHost] })
    class Reports {}
    const { app, locks } = await startContext({});
    const host = (await app.get(LazyModuleLoader).load(() => Reports)).get(TransactionHost);

    await locks.withLock('first', work);
    await expectKeptUntilEnd(locks, (body) => host.withTransaction(body));
  });

  it('after a lock in a factory, which does not change the scope of a later provider', async () => {
    const { EntityManager } = defineLibraries();
    @Injectable({ scope: Scope.REQUEST })
    class User {}
    @Injectable()
    class Basket {
      constructor(
        @Inject('migrated') readonly migrated: unknown,
        @Inject(User) readonly user: User,
      ) {}
    }
    const migrate = (locks: RedisLockService): Promise<string> => locks.withLock('schema', work);
    const providers: Provider[] = [
      User,
      Basket,
      { provide: 'migrated', inject: [RedisLockService], useFactory: migrate },
      { provide: EntityManager, inject: ['migrated'], useFactory: () => new EntityManager() },
    ];
    const { app, locks } = await startContext({ providers });

    await expectKeptUntilEnd(locks, (body) => app.get(EntityManager).transactional(body));
    expect((await app.resolve(Basket)).user).toBeInstanceOf(User);
  });
});

describe('a hooked withTransaction()', () => {
  async function startHost() {
    const { TransactionHost } = defineLibraries();
    const { app } = await startContext({ providers: [TransactionHost, Wallets] });
    return { host: app.get(TransactionHost), prototype: TransactionHost.prototype, wallets: app.get(Wallets) };
  }

  it('returns, rejects and throws as before', async () => {
    const { host } = await startHost();

    await expect(host.withTransaction(work)).resolves.toBe('paid');
    await expect(host.withTransaction(refuse)).rejects.toThrow('There is no request.');
    expect(() => host.withTransaction(undefined as never)).toThrow('No callback.');
  });

  it("returns the callback's own promise if it joins a transaction, so a handled rejection stays handled", async () => {
    const { host } = await startHost();
    const result = Promise.resolve('paid');

    expect(await host.withTransaction(() => host.withTransaction(() => result) === result)).toBe(true);
  });

  it.each(['host', 'prototype'] as const)('can be spied on at the %s', async (owner) => {
    const started = await startHost();
    const spy = jest.spyOn(started[owner], 'withTransaction');

    expect(await started.host.withTransaction(work)).toBe('paid');
    expect(spy.mock.calls).toEqual([[work]]);
  });

  it('does not disturb a class of the app that only looks like a host', async () => {
    const { host, wallets } = await startHost();
    Object.defineProperty(host, 'tx', { get: refuse });

    expect(await host.withTransaction(() => wallets.run(work))).toBe('paid');
  });
});

describe('the transaction option', () => {
  it.each([true, 0, 'tx', {}, Promise.resolve()])('refuses %p', async (transaction) => {
    const { locks } = await startContext({});
    const locking = locks.withLock('wallet', { transaction }, refuse);
    await expect(locking).rejects.toMatchObject({ code: 'LOCK_OPTIONS', option: 'transaction' });
  });

  it('is refused as a default', async () => {
    const starting = startContext({ lock: { defaults: { transaction: false } } });
    await expect(starting).rejects.toMatchObject({ option: 'defaults.transaction' });
  });

  it('accepts a mock in a testing module', async () => {
    const app = await Test.createTestingModule({ imports: [RedisLockTestingModule.forRoot()] }).compile();
    cleanUp(() => app.close());
    expect(await app.get(RedisLockService).withLock('wallet', { transaction: {} }, work)).toBe('paid');
  });

  it('of a handler may come from an interceptor inside the lock', async () => {
    const runner = new QueryRunner();
    const begin: NestInterceptor = {
      intercept(context, next) {
        context.switchToHttp().getRequest().runner = runner;
        return next.handle();
      },
    };
    @Controller()
    class Deposits {
      @Post()
      @UseInterceptors(begin)
      @WithLock('wallet', { transaction: ({ request }) => request.runner })
      async deposit(): Promise<string> {
        return runner.query('update');
      }
    }
    const { app } = await startHttpApp({ controllers: [Deposits] });
    const locks = app.get(RedisLockService);

    await request(app.getHttpServer()).post('/').expect(201);
    expect(await locks.inspect('wallet')).not.toBeNull();
    await runner.commitTransaction();
    await eventually(async () => (await locks.inspect('wallet')) === null);
  });

  it.each([
    [undefined, true],
    [false, false],
  ] as const)('%p of a job keeps its key: %p', async (transaction, isKept) => {
    const { TransactionHost } = defineLibraries();
    const { app, locks } = await startContext({ providers: [TransactionHost] });

    await app.get(TransactionHost).withTransaction(async () => {
      await locks.runOnce('export', { due: new Date(), transaction }, work);
      expect((await locks.inspect('export')) !== null).toBe(isKept);
    });
  });
});

describe('an argument', () => {
  it('that is a transaction keeps its results, its errors, its spies and its enumerable properties', async () => {
    const { app, locks } = await startContext({ providers: [Wallets] });
    const runner = new QueryRunner();
    jest.spyOn(runner, 'commitTransaction');
    const keys = Object.keys(runner);

    expect(await app.get(Wallets).run(() => runner.query('select'), runner)).toBe('rows');
    expect(() => runner.query('')).toThrow(SyntaxError);
    expect(Object.keys(runner)).toEqual(keys);
    expect(await locks.inspect('wallet')).not.toBeNull();

    expect(await runner.commitTransaction()).toBe('committed');
    expect(runner.commitTransaction).toHaveBeenCalledTimes(1);
    await eventually(async () => (await locks.inspect('wallet')) === null);
  });

  const read = jest.fn(refuse);
  const getters = Object.fromEntries(
    ['transaction', 'session', 'manager', 'queryRunner', 'isTransaction', 'commit'].map((name) => [
      name,
      { get: read },
    ]),
  );
  const proxyOf = (target: object): object => new Proxy(target, new Proxy({}, { get: () => read }));
  const methods = Object.getOwnPropertyDescriptors(QueryRunner.prototype);

  it.each<[string, () => unknown]>([
    ['without a prototype', () => Object.create(null)],
    ['with getters', () => Object.create({}, getters)],
    ['with inherited getters', () => Object.create(Object.create({}, getters))],
    ['that is a function with getters', () => Object.defineProperties(() => 0, getters)],
    ['that is a Proxy', () => proxyOf(new QueryRunner())],
    ['that inherits from a Proxy', () => Object.create(proxyOf({}))],
    ["that is a test's object literal", () => Object.defineProperties({ isTransactionActive: true }, methods)],
    ['that is frozen', () => Object.freeze(new QueryRunner())],
  ])('%s is not read, and does not keep the key', async (_, create) => {
    const { app, locks } = await startContext({ providers: [Wallets] });

    for (const given of [create(), { manager: create() }]) expect(await app.get(Wallets).run(work, given)).toBe('paid');
    expect(read).not.toHaveBeenCalled();
    await eventually(async () => (await locks.inspect('wallet')) === null);
  });
});
