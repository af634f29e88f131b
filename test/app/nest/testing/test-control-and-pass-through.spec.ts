import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { Controller, Get, Injectable } from '@nestjs/common';
import type { TestingModule } from '@nestjs/testing';
import {
  CurrentLock,
  getRedisLockToken,
  LockBackendError,
  LockKeyError,
  LockReentryError,
  RedisLockService,
  WithLock,
  type Lock,
  type LockOptions,
} from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { RecordingLogger } from '../../../support/recording-logger.js';
import { refusalOf } from '../../../support/refusal.js';
import { startModule } from '../../../support/start-module.js';
import { watch } from '../../../support/watch.js';

@Injectable()
class Orders {
  @WithLock('order:{0}', { wait: 0, onBackendError: 'skip' })
  async pay(_id: string): Promise<string> {
    return 'paid';
  }
}

const KINDS: readonly [string, LockOptions, holders: number][] = [
  ['plain', {}, 1],
  ['permits', { permits: 3 }, 3],
  ['shared', { shared: true }, 3],
];

describe('LockTestControl', () => {
  let log: RecordingLogger;
  let module: TestingModule;
  let locks: RedisLockService;
  let control: LockTestControl;

  beforeEach(async () => {
    log = new RecordingLogger();
    module = await startModule({ imports: [RedisLockTestingModule.forRoot()], providers: [Orders] }, log);
    locks = module.get(RedisLockService);
    control = module.get(LockTestControl);
    jest.useFakeTimers();
  });

  afterEach(() => void jest.useRealTimers());

  it('refuses the keys that the service refuses', async () => {
    const key = `order:${undefined}`;
    expect(() => control.busy(key)).toThrow(LockKeyError);
    expect(() => control.free(key)).toThrow(LockKeyError);
    await expect(control.lose(key)).rejects.toThrow(LockKeyError);
  });

  const times = <T>(count: number, ask: () => T): T[] => Array.from({ length: count }, ask);
  const hold = (count: number, options: LockOptions): Promise<Lock[]> =>
    Promise.all(times(count, () => locks.acquire('a', { ttl: 3_000, ...options })));
  const reasons = (held: readonly Lock[]): unknown[] => held.map(({ signal }) => signal.reason?.reason as unknown);

  it.each(KINDS)(
    'busy() makes a lock taken, and free() lets in as many callers as can hold it: %s',
    async (_, options, count) => {
      control.busy('a');
      expect(await locks.tryAcquire('a', options)).toBeNull();
      const waiting = times(count, () => watch(locks.acquire('a', { wait: Infinity, ...options })));
      await jest.advanceTimersByTimeAsync(60_000);
      expect(waiting.map(({ state }) => state)).toEqual(times(count, () => 'pending'));
      control.free('a');
      await jest.advanceTimersByTimeAsync(1_750);
      expect(waiting.map(({ value }) => value?.isHeld)).toEqual(times(count, () => true));
    },
  );

  it.each(KINDS)('holders lose a lock by lose(), and by busy() at the next renewal: %s', async (_, options, count) => {
    expect(await control.lose('a')).toBe(false);
    const first = await hold(count, options);
    expect(await control.lose('a')).toBe(true);
    expect(reasons(first)).toEqual(times(count, () => 'forced'));
    const second = await hold(count, options);
    control.busy('a');
    await jest.advanceTimersByTimeAsync(1_100);
    expect(reasons(second)).toEqual(times(count, () => 'stolen'));
  });

  it.each(KINDS)('free() leaves a lock with its real holders: %s', async (_, options, count) => {
    const held = await hold(count, options);
    control.free('a');
    await jest.advanceTimersByTimeAsync(1_100);

    expect(held.map(({ isHeld }) => isHeld)).toEqual(times(count, () => true));
    expect(await locks.tryAcquire('a')).toBeNull();
  });

  it('after fail(), callers are refused after two seconds, unless recover() comes in time', async () => {
    const [held] = await hold(1, { ttl: 1_500 });
    control.fail();
    const refused = watch(locks.acquire('order:1'));
    await jest.advanceTimersByTimeAsync(1_000);
    const patient = watch(locks.acquire('order:1'));
    expect(refused.state).toBe('pending');
    await jest.advanceTimersByTimeAsync(1_100);
    expect([refused.error instanceof LockBackendError, patient.state]).toEqual([true, 'pending']);
    control.recover();
    await jest.advanceTimersByTimeAsync(900);
    expect([patient.value?.isHeld, held?.signal.aborted]).toEqual([true, true]);
  });

  it('a skipped method causes one warning per outage', async () => {
    const orders = module.get(Orders);
    for (const outage of [1, 2]) {
      control.fail();
      for (const id of ['1', '2', '1']) expect(await orders.pay(id)).toBeUndefined();
      expect(log.at('warn').filter((text) => /Orders\.pay is skipped.*Redis is down/.test(text))).toHaveLength(outage);
      control.recover();
      expect(await orders.pay('1')).toBe('paid');
    }
  });

  it('each compiled module has its own state', async () => {
    control.busy('a');
    const other = await startModule({ imports: [RedisLockTestingModule.forRoot()] });
    expect(await other.get(RedisLockService).tryAcquire('a')).not.toBeNull();
  });

  it('can be injected, and controls only the service with its name', async () => {
    const both = await startModule({
      imports: [RedisLockTestingModule.forRoot(), RedisLockTestingModule.forRoot({ name: 'stock' })],
      providers: [{ provide: 'control', inject: [LockTestControl.token('stock')], useFactory: (found) => found }],
    });
    both.get<LockTestControl>('control').busy('a');

    expect(await both.get<RedisLockService>(getRedisLockToken('stock')).tryAcquire('a')).toBeNull();
    expect(await both.get(RedisLockService).tryAcquire('a')).not.toBeNull();
  });

  it('the testing module refuses a server that is not a LockTestServer', () => {
    const { message } = refusalOf(() => RedisLockTestingModule.forRoot({ server: {} as never }));
    expect(message).toMatch(/"server".*pass a new LockTestServer\(\)/u);
  });

  it('a forgotten lock does not delay the end of a test', async () => {
    await locks.acquire('forgotten');
    const closed = watch(module.close());
    await jest.advanceTimersByTimeAsync(0);
    expect(closed.state).toBe('fulfilled');
  });
});

@Controller('orders')
class OrderController {
  last: Lock | undefined;

  constructor(private readonly locks: RedisLockService) {}

  @Get()
  @WithLock('order:{params.id}')
  async look(@CurrentLock() lock: Lock): Promise<object> {
    this.last = lock;
    this.locks.assertLocked('order:7');
    await lock.extend();
    return { isHeld: lock.isHeld, isAborted: lock.signal.aborted, isCurrent: this.locks.current() === lock };
  }

  @WithLock('order:{0}')
  async nested(_id?: string): Promise<string> {
    return this.show();
  }

  @WithLock('order:{0}')
  async show(_id?: string): Promise<string> {
    return 'ran';
  }
}

describe('passThrough', () => {
  let log: RecordingLogger;
  let module: TestingModule;

  const compile = async (): Promise<void> => {
    log = new RecordingLogger();
    const imports = [RedisLockTestingModule.forRoot({ passThrough: true })];
    module = await startModule({ imports, controllers: [OrderController] }, log);
  };

  it('runs handlers and nested calls without a key, and with a stand-in for the lock', async () => {
    await compile();
    expect(await module.get(OrderController).nested()).toBe('ran');
    const app = module.createNestApplication();
    await app.listen(0, '127.0.0.1');
    const seen: unknown = await (await fetch(`${await app.getUrl()}/orders`)).json();
    expect(seen).toEqual({ isHeld: true, isAborted: false, isCurrent: true });
    expect(module.get(OrderController).last?.isHeld).toBe(false);
    await app.close();
  });

  it.each(['production', 'test'])('logs a warning only in production (%s)', async (name) => {
    const before = process.env.NODE_ENV;
    process.env.NODE_ENV = name;
    await compile();
    process.env.NODE_ENV = before;
    const warnings = log.at('warn').filter((text) => text.includes('NOTHING IS LOCKED'));
    expect(warnings).toHaveLength(name === 'production' ? 1 : 0);
  });

  it('does not affect the service', async () => {
    await compile();
    const locks = module.get(RedisLockService);
    await locks.withLock('a', () => expect(locks.acquire('a')).rejects.toThrow(LockReentryError));
  });
});
