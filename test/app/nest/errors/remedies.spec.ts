import { describe, expect, it } from '@jest/globals';
import { Injectable, Module, Scope } from '@nestjs/common';
import { REQUEST } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import {
  RedisLockModule,
  RedisLockOptionsError,
  RedisLockService,
  WithLock,
  type RedisLockModuleAsyncOptions,
  type RedisLockModuleOptions,
  type RedisLockOptionsFactory,
} from 'nestjs-redis-lock';
import { RedisLockTelemetryModule } from 'nestjs-redis-lock/opentelemetry';
import { RedisLockHealthIndicator } from 'nestjs-redis-lock/terminus';
import { RedisLockTestingModule, useLocksInMemory } from 'nestjs-redis-lock/testing';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { eventually } from '../../../support/eventually.js';
import { startContext } from '../../../support/nest-context.js';
import { startRedis } from '../../../support/redis-server.js';
import { refusalOf } from '../../../support/refusal.js';
import { startModule } from '../../../support/start-module.js';
import { rejection } from '../../../support/watch.js';

@Injectable()
class OrderService {
  @WithLock('order:{0}')
  async pay(_id: string): Promise<void> {}
}

@Injectable()
class OrderController {
  constructor(private readonly orders: OrderService) {}

  @WithLock('order:{0}')
  async pay(id: string): Promise<void> {
    await this.orders.pay(id);
  }
}

describe('the message says what to do after', () => {
  // Keep this test first in the file, so that no app has started yet, as in a user's unit test.
  it('a service that a spec has made with new', async () => {
    await expect(new OrderService().pay('1')).rejects.toThrow(
      /OrderService\.pay has no lock service.*nestjs-redis-lock\/testing.*RedisLockTestingModule\.forRoot\(\)/u,
    );
  });

  it('a key that names a parameter', () => {
    class Orders {
      async pay(): Promise<void> {}
    }

    expect(() => applyDecorators(Orders.prototype, 'pay', [WithLock('order:{id}')])).toThrow(
      /"order:\{id\}".*write \{0\}.*\{0\.id\}.*@WithLock\(\) on Orders\.pay/u,
    );
  });

  it.each<[string, unknown, string]>([
    ['order', { timeout: 3_000 }, '"wait"'],
    ['order', { duration: 3_000 }, '"ttl"'],
    ['order', { onbusy: 'skip' }, '"onBusy"'],
    ['order', 5_000, '{ ttl: 5000 }'],
    ['order', '5s', '{ wait: "5s" }'],
    ['order', { ttl: 30 }, "'30s'"],
    ['order', { ttl: '30' }, "'30s'"],
    ['order', { wait: 0.5 }, "'0.5s'"],
    ['cart:{session.id}', {}, 'reload'],
  ])('@WithLock(%j, %j), with %s in its first sentence', (key, options, remedy) => {
    class Orders {
      async pay(): Promise<void> {}
    }

    const { message } = refusalOf(() => applyDecorators(Orders.prototype, 'pay', [WithLock(key, options as never)]));

    expect(message.split(/[.?] /u)[0]).toContain(remedy);
  });

  it('the same key in a controller and its service', async () => {
    const { app } = await startContext({ providers: [OrderService, OrderController] });

    await expect(app.get(OrderController).pay('1')).rejects.toMatchObject({
      message: expect.stringMatching(
        /^OrderService\.pay would deadlock: OrderController\.pay already holds lock "order:1".*reentry: 'share'.*reentry: 'wait'/u,
      ),
    });
  });

  it('a wrong password', async () => {
    const server = await startRedis();
    await server.command('CONFIG', 'SET', 'requirepass', 'right');
    const { log } = await startContext({ lock: { connection: server.url.replace('//', '//:hunter2@') } });

    const warning = await eventually(() => log.at('warn')[0]);
    expect(warning).toMatch(/^Redis authentication failed: .*Check the user name and password/u);
  });
});

/** The message of the expected error, which names the remedy. */
async function remedyOf(work: () => unknown): Promise<string> {
  const error = await rejection((async () => work())());
  expect(error).toBeInstanceOf(RedisLockOptionsError);
  return error.message;
}

describe('the error names the remedy for', () => {
  it('the service among the providers', async () => {
    expect(await remedyOf(() => Test.createTestingModule({ providers: [RedisLockService] }).compile())).toMatch(
      /import RedisLockModule\.forRoot\(\).*RedisLockTestingModule/,
    );
  });

  it.each([null, 'redis://:secret@localhost', [], Promise.resolve({}), () => ({})])('forRoot(%p)', async (options) => {
    for (const method of ['forRoot', 'forRootAsync'] as const) {
      const message = await remedyOf(() => RedisLockModule[method](options as never));
      expect(message).toContain('Write forRoot({');
      expect(message).not.toContain('secret');
    }
  });

  it('settings of Redis outside of connection', async () => {
    const options = { connection: 'memory:', password: 'secret' };
    for (const module of [
      RedisLockModule.forRoot(options),
      RedisLockModule.forRootAsync({ useFactory: () => options }),
    ]) {
      const message = await remedyOf(() => Test.createTestingModule({ imports: [module] }).compile());
      expect(message).toMatch(/"password".*connection:/u);
      expect(message).not.toContain('secret');
    }
  });

  it('forRootAsync() with an object as useFactory or useClass', async () => {
    expect(await remedyOf(() => RedisLockModule.forRootAsync({ useFactory: {} as never }))).toContain('a function');
    expect(await remedyOf(() => RedisLockModule.forRootAsync({ useClass: {} as never }))).toContain('exactly one of');
  });

  it('a method of the service or of a lock, called without its object', async () => {
    const module = await startModule({ imports: [RedisLockTestingModule.forRoot()] });
    const locks = module.get(RedisLockService);
    const { withLock } = locks;
    expect(await remedyOf(() => withLock('a', () => 1))).toContain('locks.withLock(...args)');
    const lock = await locks.acquire('a');
    const { release } = lock;
    expect(await remedyOf(() => release())).toContain('lock.release(...args)');
  });

  it.each([
    ['a provider in place of the options', { _meters: 1, getMeter: () => undefined }, 'Valid options: meterProvider'],
    ['a provider without getMeter()', { meterProvider: {} }, 'pass a provider with getMeter()'],
  ])('%s of OpenTelemetry', async (_, options, remedy) => {
    expect(await remedyOf(() => RedisLockTelemetryModule.forRoot(options as object))).toContain(remedy);
  });

  it('an option that useLocksInMemory() does not know', async () => {
    const builder = Test.createTestingModule({});
    expect(await remedyOf(() => useLocksInMemory(builder, { wait: 5 } as object))).toContain('defaults');
  });

  it('a health check without a name, or with a wrong option', async () => {
    const imports = [RedisLockTestingModule.forRoot()];
    const module = await startModule({ imports, providers: [RedisLockHealthIndicator] });
    const indicator = module.get(RedisLockHealthIndicator);
    expect(await remedyOf(() => indicator.check({} as never))).toContain('pass a string');
    for (const [option, value] of Object.entries({ slow: 0, degradedAs: 'fine', fast: 1 }))
      expect(await remedyOf(() => indicator.check('locks', { [option]: value }))).toContain(`"${option}"`);
  });
});

@Injectable({ scope: Scope.REQUEST })
class Tenant implements RedisLockOptionsFactory {
  createRedisLockOptions(): RedisLockModuleOptions {
    return {};
  }
}

@Injectable()
class Settings extends Tenant {
  constructor(readonly tenant: Tenant) {
    super();
  }
}

@Module({ providers: [Tenant, Settings], exports: [Tenant, Settings] })
class SettingsModule {}

const imports = [SettingsModule];
const useFactory = (): RedisLockModuleOptions => ({});

it.each<[form: string, options: RedisLockModuleAsyncOptions]>([
  ['a factory with the request', { inject: [REQUEST], useFactory }],
  ['a factory with a provider that depends on one', { imports, inject: [Settings], useFactory }],
  ['useExisting', { imports, useExisting: Settings }],
  ['useClass', { useClass: Tenant }],
])('request-scoped options stop the app, and the error says what to do: %s', async (_, form) => {
  const module = await Test.createTestingModule({ imports: [RedisLockModule.forRootAsync(form)] }).compile();
  expect(await remedyOf(() => module.init())).toMatch(/forRootAsync\(\).*request-scoped/u);
});
