// The stand-ins have the members that the module reads. `test/package` runs the real libraries on PostgreSQL.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { AsyncLocalStorage } from 'node:async_hooks';
import { Injectable, Post, type Provider } from '@nestjs/common';
import { MessagePattern } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { applyDecorators, naive } from '../../support/apply-decorators.js';
import { wrapping } from '../../support/neighbours.js';
import { startContext } from '../../support/nest-context.js';

const transactions = new AsyncLocalStorage<{ readonly isTransactionActive: true }>();

/** The libraries join the transaction of their caller by default. */
async function inTransaction(work: () => unknown): Promise<unknown> {
  return transactions.run(transactions.getStore() ?? { isTransactionActive: true }, work);
}

class TransactionHost {
  get tx(): unknown {
    return transactions.getStore() ?? 'the connection';
  }

  isTransactionActive(): boolean {
    return transactions.getStore() !== undefined;
  }

  withTransaction(): void {}
}

class DataSource {
  get manager(): object {
    return { queryRunner: transactions.getStore() };
  }

  createQueryRunner(): void {}
  createEntityManager(): void {}
}

class EntityManager {
  getTransactionContext(): unknown {
    return transactions.getStore();
  }

  isInTransaction(): void {}
  transactional(): void {}
}

const LIBRARIES: [string, Provider, 'Proxy' | 'function'][] = [
  ['@nestjs-cls/transactional', TransactionHost, 'Proxy'],
  ['typeorm-transactional', { provide: 'DATA_SOURCE', useFactory: () => new DataSource() }, 'function'],
  ["MikroORM's EntityManager", EntityManager, 'function'],
  [
    'only the MikroORM instance',
    { provide: 'bank_MikroORM', useFactory: async () => ({ em: new EntityManager() }) },
    'function',
  ],
];

/** Hides the metadata below it, as careless decorators do. */
const hiding: MethodDecorator = (_target, _name, descriptor: PropertyDescriptor) => {
  const inner = descriptor.value as () => unknown;
  descriptor.value = function (this: unknown) {
    return inner.call(this);
  };
};

/** @param stack - the names of the decorators, from the top to the bottom. */
function defineWallet(stack: string, wrapsBy: 'Proxy' | 'function' = 'function') {
  @Injectable()
  class Wallet {
    async pay(): Promise<string> {
      return 'paid';
    }
  }

  const decorators = stack.split(' ').map((name, index) => {
    if (name === 'lock') return WithLock(`wallet-${index}`);
    if (name === 'share') return WithLock('wallet', { reentry: 'share' });
    if (name === 'transaction') return wrapping((call, args) => inTransaction(() => call(args)), wrapsBy);
    return name === 'hiding' ? hiding : wrapping(async (call, args) => call(args), wrapsBy);
  });
  applyDecorators(Wallet.prototype, 'pay', decorators);
  return Wallet;
}

const ONE_WARNING = [expect.stringMatching(/Wallet\.pay.*@WithLock\(\) above @Transactional\(\)/u)];

describe.each(LIBRARIES)('with %s', (_, library, wrapsBy) => {
  /** The first call comes from a transaction, in which all stacks look alike. */
  async function warningsOf(stack: string): Promise<string[]> {
    const Wallet = defineWallet(stack, wrapsBy);
    const { app, log } = await startContext({ providers: [Wallet, library] });
    const pay = (): Promise<string> => app.get(Wallet).pay();

    expect(await Promise.all([inTransaction(pay), pay(), pay()])).toEqual(['paid', 'paid', 'paid']);
    return log.at('warn');
  }

  it.each([
    'transaction lock',
    'other transaction other lock',
    'hiding transaction lock',
    'transaction lock lock',
    'lock transaction lock',
    'transaction share share',
  ])('the decorators "%s" cause one warning', async (stack) => {
    expect(await warningsOf(stack)).toEqual(ONE_WARNING);
  });

  it.each([
    'lock transaction',
    'other lock',
    'other lock transaction',
    'lock other lock transaction',
    'share transaction share',
  ])('the decorators "%s" cause no warning', async (stack) => {
    expect(await warningsOf(stack)).toEqual([]);
  });

  it('warns about a provider from a factory, also if its caller has bound the method before the start', async () => {
    const Wallet = defineWallet('transaction lock', wrapsBy);
    const wallet = new Wallet();
    const pay = wallet.pay.bind(wallet);
    const { log } = await startContext({ providers: [{ provide: Wallet, useFactory: () => wallet }, library] });

    await pay();
    expect(log.at('warn')).toEqual(ONE_WARNING);
  });

  it('warns about a method that may share its lock only when it acquires its own', async () => {
    const Wallet = defineWallet('transaction share', wrapsBy);
    const { app, locks, log } = await startContext({ providers: [Wallet, library] });

    await locks.withLock('wallet', () => app.get(Wallet).pay());
    expect(log.at('warn')).toEqual([]);

    await locks.withLock('another key', () => app.get(Wallet).pay());
    expect(log.at('warn')).toEqual(ONE_WARNING);
  });

  it.each([
    ['other lock', []],
    ['transaction lock', ONE_WARNING],
  ])('judges an inherited method with "%s" that the constructor binds like any other', async (stack, warnings) => {
    class BoundWallet extends defineWallet(stack, wrapsBy) {
      readonly listener: () => Promise<string>;

      constructor() {
        super();
        this.pay = this.pay.bind(this);
        this.listener = this.pay;
      }
    }
    const { app, log } = await startContext({ providers: [BoundWallet, library] });
    const { pay, listener } = app.get(BoundWallet);

    await inTransaction(listener);
    await pay();
    expect(log.at('warn')).toEqual(warnings);
    // Otherwise the app could not remove its listener.
    expect(pay).toBe(listener);
  });

  it.each(['lock transaction', 'lock lock transaction'])('leaves a method with "%s" as it is', async (stack) => {
    const Wallet = defineWallet(stack, wrapsBy);
    const { pay } = Wallet.prototype;

    await startContext({ providers: [Wallet, library] });
    expect(Wallet.prototype.pay).toBe(pay);
  });
});

it.each([
  ['route', Post()],
  ['message handler', MessagePattern('pay')],
])('warns about a %s whose transaction hides the lock, and keeps its metadata', async (_, handler) => {
  const Wallet = defineWallet('hiding transaction lock');
  applyDecorators(Wallet.prototype, 'pay', [handler]);
  const metadata = (): unknown[] => {
    const { pay } = Wallet.prototype;
    return Reflect.getMetadataKeys(pay).map((key: unknown): unknown => [key, Reflect.getMetadata(key, pay)]);
  };
  const before = metadata();
  const { app, log } = await startContext({ providers: [Wallet, EntityManager] });
  const atStart = log.at('warn');

  await app.get(Wallet).pay();
  expect(log.at('warn')).toEqual([...atStart, ...ONE_WARNING]);
  expect(metadata()).toEqual(expect.arrayContaining(before));
});

it.each<[string, Provider]>([
  ['a database', EntityManager],
  ['a token that only sounds like one', { provide: 'USERS_DATA_SOURCE', useValue: {} }],
])('beside %s, a method shows the metadata that a provider writes on its top decorator', async (_, database) => {
  const Wallet = defineWallet('other lock');
  const { pay } = Wallet.prototype;
  let seen: unknown;
  const explorer = {
    provide: 'explorer',
    inject: [Wallet],
    useFactory: () => {
      Reflect.defineMetadata('role', 'admin', pay);
      return { onModuleInit: () => void (seen = Reflect.getMetadata('role', Wallet.prototype.pay)) };
    },
  };

  await startContext({ providers: [Wallet, database, explorer] });
  expect(seen).toBe('admin');
});

it.each([
  ['transaction lock', ONE_WARNING],
  ['other lock transaction', []],
])('judges "%s" alike if MikroORM only flushes a fork, and opens no transaction', async (stack, warnings) => {
  class FlushingEntityManager extends EntityManager {
    override getTransactionContext(): undefined {}

    getContext(): object {
      return { getEventManager: () => transactions.getStore() ?? this };
    }

    getEventManager(): object {
      return this;
    }
  }
  const Wallet = defineWallet(stack);
  const { app, log } = await startContext({ providers: [Wallet, FlushingEntityManager] });

  await app.get(Wallet).pay();
  expect(log.at('warn')).toEqual(warnings);
});

it('finds the manager of a repository under any token, beside a provider that cannot be inspected', async () => {
  const getOwnPropertyDescriptor = (): never => {
    throw new Error('There is no request.');
  };
  const user = { provide: 'user', useFactory: () => new Proxy({}, { getOwnPropertyDescriptor }) };
  const repository = { provide: 'wallets', useFactory: () => ({ em: new EntityManager() }) };
  const Wallet = defineWallet('transaction lock');
  const { app, log } = await startContext({ providers: [Wallet, user, repository] });

  await inTransaction(() => app.get(Wallet).pay());
  expect(log.at('warn')).toEqual([]);

  await app.get(Wallet).pay();
  expect(log.at('warn')).toEqual(ONE_WARNING);
});

it('warns of a transaction that a provider puts around a decorated method at the start', async () => {
  const Wallet = defineWallet('other lock');
  const useFactory = async (): Promise<void> => {
    await nextTurn();
    const { pay } = Wallet.prototype;
    Wallet.prototype.pay = function () {
      return inTransaction(() => pay.call(this)) as Promise<string>;
    };
  };
  const { app, log } = await startContext({ providers: [Wallet, EntityManager, { provide: 'explorer', useFactory }] });

  await app.get(Wallet).pay();
  expect(log.at('warn')).toEqual(ONE_WARNING);
});

it('a watched handler keeps its identity, by which a guard may know it', async () => {
  const Wallet = defineWallet('other lock');
  applyDecorators(Wallet.prototype, 'pay', [Post(), naive]);
  const { pay } = Wallet.prototype;

  await startContext({ providers: [Wallet, EntityManager] });
  expect(Wallet.prototype.pay).toBe(pay);
});

it('an app without these libraries keeps its methods as they are', async () => {
  const Wallet = defineWallet('other lock');
  const { pay } = Wallet.prototype;

  await startContext({ providers: [Wallet, class UsersDataSource {}] });
  expect(Wallet.prototype.pay).toBe(pay);
});

it('a class of the app that only looks like a TransactionHost does not disturb a call', async () => {
  class UnitOfWork extends TransactionHost {
    override isTransactionActive(): boolean {
      throw new Error('There is no unit of work.');
    }
  }
  const Wallet = defineWallet('other lock');
  const { app } = await startContext({ providers: [Wallet, UnitOfWork] });

  expect(await app.get(Wallet).pay()).toBe('paid');
});
