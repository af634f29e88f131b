import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, jest } from '@jest/globals';
import {
  Controller,
  Inject,
  Injectable,
  Param,
  Post,
  Scope,
  UseInterceptors,
  type NestInterceptor,
  type Provider,
} from '@nestjs/common';
import { MessagePattern } from '@nestjs/microservices';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { Test } from '@nestjs/testing';
import { CronJob } from 'cron';
import { getRedisLockToken, OnOneReplica, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { from, lastValueFrom, Observable, of } from 'rxjs';
import { applyDecorators, naive } from '../../../support/apply-decorators.js';
import { cleanUp } from '../../../support/clean-up.js';
import { collectGarbage } from '../../../support/collect-garbage.js';
import { deferred } from '../../../support/deferred.js';
import { DISTANT_PATTERN } from '../../../support/distant-tick.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp } from '../../../support/http-app.js';
import { wrapping, wrappingBare } from '../../../support/neighbours.js';
import { startContext } from '../../../support/nest-context.js';
import { RecordingLogger } from '../../../support/recording-logger.js';
import {
  EntityManager,
  inTransaction,
  LIBRARIES,
  TransactionHost,
  transactions,
  type Library,
} from './transaction-libraries.js';

/** @param stack - the names of the decorators, from the top to the bottom. */
function defineWallet(stack: string, library: Pick<Library, 'inTransaction' | 'wrapsBy'> = LIBRARIES[2]!) {
  @Controller()
  class Wallet {
    async pay(@Param('id') _id?: string): Promise<string> {
      return 'paid';
    }
  }

  const interceptor: NestInterceptor = {
    intercept: (_, next) => from(library.inTransaction(() => lastValueFrom(next.handle()))),
  };
  const decorators = stack.split(' ').map((name, index) => {
    const byName: Record<string, MethodDecorator> = {
      route: Post(':id'),
      lock: WithLock(`wallet-${index}`) as MethodDecorator,
      'lock-by-argument': WithLock('wallet:{0}') as MethodDecorator,
      'lock-until-return': WithLock('wallet', { until: 'return' }) as MethodDecorator,
      share: WithLock('wallet', { reentry: 'share' }) as MethodDecorator,
      transaction: wrapping((call, args) => library.inTransaction(() => call(args)), library.wrapsBy),
      interceptor: UseInterceptors(interceptor),
      hiding: wrappingBare((call, args) => call(args)),
      other: wrapping(async (call, args) => call(args), library.wrapsBy),
    };
    return byName[name]!;
  });
  applyDecorators(Wallet.prototype, 'pay', decorators);
  return Wallet;
}

const OF_METHOD = expect.stringMatching(/Wallet\.pay.*@Transactional\(\)/u);
const OF_SERVICE = expect.stringMatching(/"account".*transaction/u);

const work = (): void => undefined;

describe.each(LIBRARIES)('with $name', (library) => {
  const { provider, inTransaction, wrapsBy } = library;

  async function start(stack = 'lock') {
    const Wallet = defineWallet(stack, library);
    const { app, locks, log } = await startContext({ providers: [Wallet, provider] });
    return { locks, pay: () => app.get(Wallet).pay(), warnings: () => log.at('warn') };
  }

  describe('a method', () => {
    it.each([
      ['transaction lock', [OF_METHOD]],
      ['other transaction other lock', [OF_METHOD]],
      ['hiding transaction lock', [OF_METHOD]],
      ['transaction lock lock', [OF_METHOD]],
      ['lock transaction lock', [OF_METHOD]],
      ['transaction share share', [OF_METHOD]],
      ['lock transaction', []],
      ['other lock', []],
      ['other lock transaction', []],
      ['lock other lock transaction', []],
      ['share transaction share', []],
    ])('with the decorators "%s" warns or not, depending on their order', async (stack, expected) => {
      const { pay, warnings } = await start(stack);

      expect(await Promise.all([pay(), pay()])).toEqual(['paid', 'paid']);
      expect(warnings()).toEqual(expected);
    });

    it.each(['lock', 'lock transaction', 'lock lock'])(
      'with "%s" warns once in its caller\'s transaction',
      async (stack) => {
        const { pay, warnings } = await start(stack);

        await pay();
        await Promise.all([inTransaction(pay), inTransaction(pay)]);
        expect(warnings()).toEqual([OF_METHOD]);
      },
    );

    it('that may share its lock only warns when no caller holds one', async () => {
      const { locks, pay, warnings } = await start('transaction share');

      await locks.withLock('wallet', pay);
      await locks.withLock('another key', pay);
      expect(warnings()).toEqual([]);

      await pay();
      expect(warnings()).toEqual([OF_METHOD]);
    });

    it('warns beside the lock of its caller, if both are inside the transaction', async () => {
      const { locks, pay, warnings } = await start();

      await inTransaction(() => locks.withLock('account', pay));
      expect(warnings()).toEqual([OF_SERVICE, OF_METHOD]);
    });

    it('warns if its Observable ends in the transaction, and not if it is subscribed afterwards', async () => {
      @Injectable()
      class Wallet {
        @WithLock('wallet')
        pay(): Observable<string> {
          return of('paid');
        }
      }
      const { app, log } = await startContext({ providers: [Wallet, provider] });

      const { later } = await inTransaction(() => ({ later: app.get(Wallet).pay() }));
      await lastValueFrom(later);
      expect(log.at('warn')).toEqual([]);

      await inTransaction(() => lastValueFrom(app.get(Wallet).pay()));
      expect(log.at('warn')).toEqual([OF_METHOD]);
    });

    it('that was bound before the start warns too', async () => {
      const Wallet = defineWallet('transaction lock', { inTransaction, wrapsBy });
      const wallet = new Wallet();
      const pay = wallet.pay.bind(wallet);
      const { log } = await startContext({ providers: [{ provide: Wallet, useFactory: () => wallet }, provider] });

      await pay();
      expect(log.at('warn')).toEqual([OF_METHOD]);
    });
  });

  it.each([
    ['route interceptor lock', []],
    ['route interceptor lock-by-argument', []],
    ['route transaction lock', []],
    ['route transaction lock-by-argument', []],
    ['route interceptor transaction lock-by-argument', []],
    ['route lock-until-return transaction', []],
    ['route lock interceptor', [OF_METHOD]],
    ['route lock-by-argument interceptor', [OF_METHOD]],
    ['route transaction lock-until-return', [OF_METHOD]],
    ['route interceptor lock-until-return', [OF_METHOD]],
  ])('a handler with "%s" warns if it releases before the commit', async (stack, expected) => {
    const { url, log } = await startHttpApp({ controllers: [defineWallet(stack, library)], providers: [provider] });

    expect((await fetch(`${url}/7`, { method: 'POST' })).status).toBe(201);
    expect(log.at('warn')).toEqual(expected);
  });

  describe('the service', () => {
    type Scene = (locks: RedisLockService) => Promise<unknown>;

    it.each<[string, Scene]>([
      ['withLock()', (locks) => inTransaction(() => locks.withLock('account', work))],
      ['several keys', (locks) => inTransaction(() => locks.withLock(['account', 'bank'], work))],
      ['acquire()', (locks) => inTransaction(async () => (await locks.acquire('account')).release())],
      ['tryAcquire()', (locks) => inTransaction(async () => (await locks.tryAcquire('account'))?.release())],
      [
        'runOnce()',
        (locks) => inTransaction(() => locks.runOnce('account', { due: new Date(), minHold: 0, catchUp: '1h' }, work)),
      ],
      [
        'runNow() for an added job',
        (locks) => {
          locks.addJob('account', new CronJob(DISTANT_PATTERN, work), {}, work);
          return inTransaction(() => locks.runNow('account'));
        },
      ],
      [
        'an outer lock that is released second, but before the commit',
        (locks) =>
          locks.withLock('bank', (outer) =>
            inTransaction(async () => {
              await locks.withLock('account', work);
              await outer.release();
            }),
          ),
      ],
      [
        'a transaction that joins',
        (locks) => inTransaction(() => locks.withLock('account', () => inTransaction(work))),
      ],
      [
        'a release in another async context',
        async (locks) => {
          const acquired = deferred<{ release(): Promise<unknown> }>();
          const released = acquired.promise.then((lock) => lock.release());
          await inTransaction(async () => {
            acquired.resolve(await locks.acquire('account'));
            await released;
          });
        },
      ],
      [
        'an outer lock that is released first',
        (locks) =>
          locks.withLock('bank', (outer) => inTransaction(() => locks.withLock('account', () => outer.release()))),
      ],
      [
        'the lock of an unrelated caller',
        async (locks) => {
          const [isHeld, isDone] = [deferred(), deferred()];
          const unrelated = locks.withLock('bank', () => (isHeld.resolve(), isDone.promise));
          await isHeld.promise;
          await inTransaction(() => locks.withLock('account', work));
          isDone.resolve();
          await unrelated;
        },
      ],
    ])('warns once: %s', async (_, scene) => {
      const { locks, warnings } = await start();

      await scene(locks);
      expect(warnings()).toEqual([OF_SERVICE]);

      await inTransaction(() => locks.withLock('another key', work));
      expect(warnings()).toHaveLength(1);
    });

    it.each<[string, Scene]>([
      ['a transaction inside the lock', (locks) => locks.withLock('account', () => inTransaction(work))],
      [
        "a caller's lock that is shared",
        (locks) =>
          locks.withLock('account', () => inTransaction(() => locks.withLock('account', { reentry: 'share' }, work))),
      ],
      [
        "a caller's lock with another key",
        (locks) => locks.withLock('bank', () => inTransaction(() => locks.withLock('account', work))),
      ],
      [
        "a caller's lock from acquire()",
        async (locks) => {
          const outer = await locks.acquire('bank');
          await inTransaction(() => locks.withLock('account', work));
          await outer.release();
        },
      ],
      [
        "a caller's lock that is acquired in the transaction, and released after the commit",
        async (locks) => {
          const outer = await inTransaction(async () => {
            const lock = await locks.acquire('bank');
            await locks.withLock('account', work);
            return lock;
          });
          await outer.release();
        },
      ],
      ['a release after the commit', async (locks) => (await inTransaction(() => locks.acquire('account'))).release()],
      [
        'a release after the commit of a transaction that was joined, from within the next one',
        async (locks) => {
          const lock = await inTransaction(() => inTransaction(() => locks.acquire('account')));
          await inTransaction(() => lock.release());
        },
      ],
      [
        'a release after the rollback',
        async (locks) => {
          const acquired = deferred<{ release(): Promise<unknown> }>();
          const failing = inTransaction(async () => {
            acquired.resolve(await locks.acquire('account'));
            throw new Error('No funds.');
          });
          await expect(failing).rejects.toThrow('No funds.');
          await (await acquired.promise).release();
        },
      ],
      ['a hand-off', (locks) => inTransaction(async () => (await locks.acquire('account')).handOff())],
      [
        'work that outlasts the transaction',
        async (locks) => {
          const committed = deferred();
          const detach = () => ({ done: committed.promise.then(() => locks.withLock('account', work)) });
          const detached = [await inTransaction(detach), await inTransaction(() => inTransaction(detach))];
          committed.resolve();
          await Promise.all(detached.map(({ done }) => done));
        },
      ],
    ])('does not warn: %s', async (_, scene) => {
      const { locks, warnings } = await start();

      await scene(locks);
      expect(warnings()).toEqual([]);
    });
  });
});

describe.each(LIBRARIES)('under minHold, with $name', ({ provider, inTransaction }) => {
  const HOUR = { minHold: 3_600_000 };

  @Injectable()
  class Reminders {
    @WithLock('reminder', HOUR)
    async send(): Promise<void> {}
  }

  async function start() {
    const log = new RecordingLogger();
    const metadata = { imports: [RedisLockTestingModule.forRoot()], providers: [Reminders, provider] };
    const app = await Test.createTestingModule(metadata).setLogger(log).compile();
    cleanUp(() => app.close());
    jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] });
    cleanUp(() => jest.useRealTimers());
    return { app, locks: app.get(RedisLockService), warnings: () => log.at('warn') };
  }

  describe.each<[string, (locks: RedisLockService, reminders: Reminders) => Promise<unknown>]>([
    ['withLock()', (locks) => locks.withLock('reminder', HOUR, work)],
    ['several keys', (locks) => locks.withLock(['reminder', 'mail'], HOUR, work)],
    ['acquire()', async (locks) => (await locks.acquire('reminder', HOUR)).release()],
    ['tryAcquire()', async (locks) => (await locks.tryAcquire('reminder', HOUR))?.release()],
    ['a locked method', (_, reminders) => reminders.send()],
    ['a lock around another', (locks) => locks.withLock('reminder', HOUR, () => locks.withLock('mail', work))],
    [
      "a call that shares its caller's lock",
      (locks) => locks.withLock('reminder', () => locks.withLock('reminder', { ...HOUR, reentry: 'share' }, work)),
    ],
  ])('%s', (_, remind) => {
    it.each([
      ['does not warn if the key outlasts the commit', HOUR.minHold - 10, 0],
      ['warns if the key is free before the commit', HOUR.minHold + 10, 1],
    ])('%s', async (_title, commitAfter, count) => {
      const { app, locks, warnings } = await start();

      await inTransaction(async () => {
        await remind(locks, app.get(Reminders));
        jest.advanceTimersByTime(commitAfter);
      });
      jest.advanceTimersByTime(HOUR.minHold);
      expect(warnings()).toHaveLength(count);
    });
  });

  it('a key that is free too early warns among keys that are not', async () => {
    const { locks, warnings } = await start();

    await inTransaction(() => locks.withLock('reminder', HOUR, work));
    await inTransaction(() => locks.withLock('mail', { minHold: 50 }, work));
    await inTransaction(async () => {
      await locks.withLock('account', { minHold: 100 }, work);
      await locks.withLock('receipt', HOUR, work);
      jest.advanceTimersByTime(110);
    });
    expect(warnings()).toEqual([OF_SERVICE]);
  });

  it('releases share one timer, which ends with the app', async () => {
    const { app, locks } = await start();

    await inTransaction(async () => {
      await locks.withLock('reminder', HOUR, work);
      const timers = jest.getTimerCount();
      for (const key of ['a', 'b', 'c']) await locks.withLock(key, HOUR, work);
      expect(jest.getTimerCount()).toBe(timers);

      await app.close();
      expect(jest.getTimerCount()).toBe(0);
    });
  });
});

it("each named service warns once, and the lock of one counts as a caller's lock for the other", async () => {
  const imports = [RedisLockTestingModule.forRoot({ name: 'other' })];
  const { app, locks, log } = await startContext({ imports, providers: [EntityManager] });
  const other = app.get<RedisLockService>(getRedisLockToken('other'));

  await locks.withLock('bank', () => inTransaction(() => other.withLock('account', work)));
  expect(log.at('warn')).toEqual([]);

  for (const each of [locks, other, locks, other]) await inTransaction(() => each.withLock('account', work));
  expect(log.at('warn')).toEqual([OF_SERVICE, OF_SERVICE]);
});

it('a job below a transaction warns, and names its own decorator', async () => {
  const Wallet = defineWallet('other');
  const transaction = wrapping((call, args) => inTransaction(() => call(args)));
  applyDecorators(Wallet.prototype, 'pay', [
    Cron(DISTANT_PATTERN, { timeZone: 'UTC' }),
    transaction,
    OnOneReplica('pay'),
  ]);
  const { locks, log } = await startContext({
    imports: [ScheduleModule.forRoot()],
    providers: [Wallet, EntityManager],
  });

  await locks.runNow('pay');
  expect(log.at('warn')).toEqual([expect.stringMatching(/Wallet\.pay.*@OnOneReplica\(\)/u)]);
});

it('a testing module warns without having started', async () => {
  const log = new RecordingLogger();
  const metadata = { imports: [RedisLockTestingModule.forRoot()], providers: [EntityManager] };
  const app = await Test.createTestingModule(metadata).setLogger(log).compile();
  cleanUp(() => app.close());

  await inTransaction(() => app.get(RedisLockService).withLock('account', work));
  expect(log.at('warn')).toEqual([OF_SERVICE]);
});

it('a lock in a factory breaks neither the warning nor the scope of a provider that Nest creates later', async () => {
  @Injectable({ scope: Scope.REQUEST })
  class User {}
  @Injectable()
  class Basket {
    constructor(
      @Inject('migrated') readonly migrated: unknown,
      @Inject(User) readonly user: User,
    ) {}
  }
  const providers: Provider[] = [
    User,
    Basket,
    {
      provide: 'migrated',
      inject: [RedisLockService],
      useFactory: (locks: RedisLockService) => locks.withLock('schema', () => true),
    },
    { provide: 'orm', inject: ['migrated'], useFactory: () => ({ em: new EntityManager() }) },
  ];
  const { app, locks, log } = await startContext({ providers });

  await inTransaction(() => locks.withLock('account', work));
  expect(log.at('warn')).toEqual([OF_SERVICE]);
  expect((await app.resolve(Basket)).user).toBeInstanceOf(User);
});

it('a lock that unrelated code has acquired does not suppress the warning for a request', async () => {
  const controllers = [defineWallet('route lock interceptor')];
  const { url, locks, log } = await startHttpApp({ controllers, providers: [EntityManager] });
  const unrelated = await locks.acquire('bank');

  await fetch(`${url}/7`, { method: 'POST' });
  expect(log.at('warn')).toEqual([OF_METHOD]);
  await unrelated.release();
});

it.each(['bank', 'bank:{0}'])('locks inside a handler do not warn if it holds %s until the commit', async (key) => {
  @Controller()
  class Bank {
    constructor(@Inject(RedisLockService) private readonly locks: RedisLockService) {}

    async pay(@Param('id') _id: string): Promise<void> {
      await this.locks.withLock('account', work);
    }
  }
  const transaction = wrapping((call, args) => inTransaction(() => call(args)));
  applyDecorators(Bank.prototype, 'pay', [Post(':id'), transaction, WithLock(key)]);
  const { url, log } = await startHttpApp({ controllers: [Bank], providers: [EntityManager] });

  expect((await fetch(`${url}/7`, { method: 'POST' })).status).toBe(201);
  expect(log.at('warn')).toEqual([]);
});

it('the check does not let a later reader begin before the caller of acquire()', async () => {
  const { locks } = await startContext({ providers: [EntityManager] });
  const writer = await locks.acquire('account');
  const begun: string[] = [];

  const first = locks.acquire('account', { shared: true }).then(async (lock) => {
    begun.push('first');
    await lock.release();
  });
  const second = locks.withLock('account', { shared: true }, () => begun.push('second'));
  await Promise.all([first, second, writer.release()]);

  expect(begun).toEqual(['first', 'second']);
});

it('the check keeps no lock in memory that the app has dropped', async () => {
  // Nobody can release a dropped lock, so the shutdown need not wait for it.
  const { locks } = await startContext({ lock: { shutdownGrace: 0 }, providers: [EntityManager] });
  const dropped = await inTransaction(async () => new WeakRef(await locks.acquire('account', { renew: false })));

  await eventually(async () => {
    await nextTurn();
    collectGarbage();
    return dropped.deref() === undefined;
  });
});

it.each([
  ['route', Post()],
  ['message handler', MessagePattern('pay')],
])('warns about a %s whose transaction hides the lock', async (_, handler) => {
  const Wallet = defineWallet('hiding transaction lock');
  applyDecorators(Wallet.prototype, 'pay', [handler]);
  const { app, log } = await startContext({ providers: [Wallet, EntityManager] });
  const atStart = log.at('warn');

  await app.get(Wallet).pay();
  expect(log.at('warn')).toEqual([...atStart, OF_METHOD]);
});

it.each([
  ['transaction lock', [OF_METHOD]],
  ['other lock transaction', []],
])('treats "%s" the same way if MikroORM only flushes a fork, and opens no transaction', async (stack, warnings) => {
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

it.each([
  ['TypeORM', { queryRunner: { isTransactionActive: false } }],
  ['Kysely after a commit', { isCommitted: true }],
  ['Kysely after a rollback', { isRolledBack: true }],
  ['MongoDB', { inTransaction: () => false }],
])('an ended transaction of %s causes no warning', async (_, transaction) => {
  class StaleEntityManager extends EntityManager {
    override getTransactionContext(): object {
      return transaction;
    }
  }
  const { locks, log } = await startContext({ providers: [StaleEntityManager] });

  await locks.withLock('account', work);
  expect(log.at('warn')).toEqual([]);
});

it('finds the manager of a repository under any token, beside a provider that cannot be inspected', async () => {
  const getOwnPropertyDescriptor = (): never => {
    throw new Error('There is no request.');
  };
  const user = { provide: 'user', useFactory: () => new Proxy({}, { getOwnPropertyDescriptor }) };
  const repository = { provide: 'wallets', useFactory: () => ({ em: new EntityManager() }) };
  const Wallet = defineWallet('transaction lock');
  const { app, log } = await startContext({ providers: [Wallet, user, repository] });

  await app.get(Wallet).pay();
  expect(log.at('warn')).toEqual([OF_METHOD]);
});

it('warns of a transaction that a provider puts around a decorated method at the start', async () => {
  const Wallet = defineWallet('other lock');
  const useFactory = async (): Promise<void> => {
    await nextTurn();
    const { pay } = Wallet.prototype;
    Wallet.prototype.pay = function () {
      return inTransaction(() => pay.call(this));
    };
  };
  const { app, log } = await startContext({ providers: [Wallet, EntityManager, { provide: 'explorer', useFactory }] });

  await app.get(Wallet).pay();
  expect(log.at('warn')).toEqual([OF_METHOD]);
});

it.each([
  ['method', []],
  ['handler', [Post(), naive]],
])('a %s keeps its identity, by which a guard may know it', async (_, above) => {
  const Wallet = defineWallet('other lock');
  applyDecorators(Wallet.prototype, 'pay', above);
  const { pay } = Wallet.prototype;

  await startContext({ providers: [Wallet, EntityManager] });
  expect(Wallet.prototype.pay).toBe(pay);
});

it('a release in a transaction does not look at each lock that the app holds', async () => {
  const { locks, log } = await startContext({ providers: [EntityManager] });
  const held = await Promise.all(Array.from({ length: 50 }, (_, index) => locks.acquire(`bank-${index}`)));
  const isHeld = jest.fn(() => true);
  Object.defineProperty(held.at(-1), 'isHeld', { get: isHeld });

  await inTransaction(() => locks.withLock('account', work));
  expect(isHeld).not.toHaveBeenCalled();
  expect(log.at('warn')).toEqual([]);
  await Promise.all(held.map((lock) => lock.release()));
});

it.each(['host', 'prototype'])('a test can still spy on withTransaction() of the %s', async (owner) => {
  const { app } = await startContext({ providers: [TransactionHost] });
  const host = app.get(TransactionHost);
  const spy = jest.spyOn(owner === 'host' ? host : TransactionHost.prototype, 'withTransaction');
  cleanUp(() => spy.mockRestore());
  const pay = (): string => 'paid';

  expect(await host.withTransaction(pay)).toBe('paid');
  expect(host.withTransaction).toHaveBeenCalledTimes(1);
  expect(spy).toHaveBeenCalledWith(pay);
});

it('a call that joins a transaction returns the promise of its work, whose rejection may be handled', async () => {
  class Host extends TransactionHost {
    override withTransaction<T>(body: () => T | PromiseLike<T>): Promise<T> {
      return this.isTransactionActive() ? (body() as Promise<T>) : super.withTransaction(body);
    }
  }
  const host = (await startContext({ providers: [Host] })).app.get(Host);
  const result = Promise.resolve('paid');

  expect(await host.withTransaction(() => host.withTransaction(() => result) === result)).toBe(true);
});

it('a class of the app that only looks like a TransactionHost does not disturb a call', async () => {
  class UnitOfWork extends TransactionHost {
    override isTransactionActive(): boolean {
      throw new Error('There is no unit of work.');
    }
  }
  const Wallet = defineWallet('other lock');
  const { app } = await startContext({ providers: [Wallet, UnitOfWork] });

  expect(await app.get(UnitOfWork).withTransaction(() => app.get(Wallet).pay())).toBe('paid');
});
