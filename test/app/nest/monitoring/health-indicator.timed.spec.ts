import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Controller, Get } from '@nestjs/common';
import { HealthCheck, HealthCheckService, TerminusModule, type HealthCheckResult } from '@nestjs/terminus';
import { Test } from '@nestjs/testing';
import { RedisLockModule } from 'nestjs-redis-lock';
import { RedisLockHealthIndicator, type RedisLockHealth } from 'nestjs-redis-lock/terminus';
import { LockTestControl, RedisLockTestingModule, useLocksInMemory } from 'nestjs-redis-lock/testing';
import { blockEventLoop } from '../../../support/block-event-loop.js';
import { cleanUp } from '../../../support/clean-up.js';
import { eventually } from '../../../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../../../support/fault-proxy.js';
import { startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { grant, LEAST_ACL, urlFor } from '../../../support/least-acl.js';
import { startModule } from '../../../support/start-module.js';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';
import { uniqueKey } from '../../../support/unique-key.js';
import { rejection } from '../../../support/watch.js';

const options: { given: Parameters<RedisLockHealthIndicator['check']>[1] } = { given: {} };

@Controller('health')
class HealthController {
  constructor(
    private readonly health: HealthCheckService,
    private readonly locks: RedisLockHealthIndicator,
  ) {}

  @Get()
  @HealthCheck()
  async look(): Promise<HealthCheckResult> {
    return this.health.check([() => this.locks.check('locks', options.given)]);
  }
}

/** The HTTP status that a load balancer sees, and the details that an operator reads. */
interface Report {
  readonly http: number;
  readonly status: string;
  readonly locks: RedisLockHealth;
}

describe('nestjs-redis-lock/terminus', () => {
  let redis: RedisServer;
  let proxy: FaultProxy;
  let app: HttpApp;

  const start = (connection: string): Promise<HttpApp> =>
    startHttpApp({
      imports: [TerminusModule.forRoot({ logger: false })],
      controllers: [HealthController],
      providers: [RedisLockHealthIndicator],
      lock: { connection, commandTimeout: 500, keyPrefix: 'lock:', defaults: {} },
    });

  const report = async (): Promise<Report> => {
    const response = await fetch(`${app.url}/health`);
    const { status, details } = (await response.json()) as { status: string; details: { locks: RedisLockHealth } };
    return { http: response.status, status, locks: details.locks };
  };

  beforeEach(async () => {
    options.given = { slow: 10_000 };
    redis = await startRedis();
    proxy = await startFaultProxy(redis.port);
  });
  afterEach(() => redis.resume());

  const up = { status: 'up', reasons: [], renewalLagMs: 0 };

  it('is up, and shows the round trip, wake-ups and renewals', async () => {
    app = await start(proxy.url);
    expect(await report()).toEqual({
      http: 200,
      status: 'ok',
      locks: { ...up, wakeUps: 'unopened', roundTripMs: expect.any(Number) },
    });
    const first = await app.locks.acquire('a');
    const second = app.locks.acquire('a', { reentry: 'wait', ttl: 40_000 });
    await first.release();
    await (await second).release();
    await redis.command('SET', 'lock:b', 'a stranger', 'PX', 60_000);
    const waits = app.locks.acquire('b');
    await eventually(async () => (await report()).locks.wakeUps === 'open');
    expect(await report()).toMatchObject({ http: 200, locks: up });
    await redis.command('DEL', 'lock:b');
    await (await waits).release();
  });

  it.each<[string, strike: () => unknown, end: () => unknown]>([
    ['freezes', () => redis.freeze(), () => redis.resume()],
    ['is killed', () => redis.stop('SIGKILL'), async () => (redis = await startRedis({ port: redis.port }))],
  ])('is down without a key or an address when Redis %s, and up again afterwards', async (_, strike, end) => {
    app = await start(redis.url);
    expect((await report()).http).toBe(200);
    await strike();
    const down = await eventually(async () => {
      const now = await report();
      return now.locks.status === 'down' && now;
    });
    expect(down).toMatchObject({ http: 503, status: 'error', locks: { code: 'LOCK_BACKEND', reasons: ['roundTrip'] } });
    const text = await (await fetch(`${app.url}/health`)).text();
    expect(text).not.toMatch(/127\.0\.0\.1|health"?:|nestjs-redis-lock/u);
    await end();
    await eventually(async () => (await report()).http === 200);
  });

  it('is degraded while Redis is slow, or up or down as the options say', async () => {
    app = await start(proxy.url);
    await report();
    options.given = { slow: 20 };
    proxy.delay(30);
    const slow = { status: 'degraded', reasons: ['roundTrip'] };
    expect(await report()).toMatchObject({ http: 200, status: 'degraded', locks: slow });
    options.given = { slow: '20ms', degradedAs: 'up' };
    expect(await report()).toMatchObject({ http: 200, status: 'ok', locks: { ...slow, status: 'up' } });
    options.given = { slow: 20, degradedAs: 'down' };
    expect(await report()).toMatchObject({ http: 503, status: 'error', locks: { ...slow, status: 'down' } });
    proxy.delay(0);
  });

  it('does not blame Redis for an event-loop stall in this process', async () => {
    app = await start(redis.url);
    await report();

    const checking = app.app.get(RedisLockHealthIndicator).check();
    blockEventLoop(1_000);
    expect((await checking).locks).toMatchObject(up);
  });

  it('is degraded if the server refuses wake-ups', async () => {
    const rules = LEAST_ACL.server.filter((rule) => rule !== '+subscribe');
    await grant(redis, [...rules, '+info']);
    app = await start(urlFor(redis));
    await redis.command('SET', 'lock:a', 'a stranger', 'PX', 60_000);
    const waits = app.locks.acquire('a');
    await eventually(async () => (await report()).locks.wakeUps === 'refused');
    expect(await report()).toMatchObject({ http: 200, locks: { status: 'degraded', reasons: ['wakeUps'] } });
    await redis.command('DEL', 'lock:a');
    await (await waits).release();
  });

  it('is degraded when renewals are late, before the lock is lost', async () => {
    app = await start(proxy.url);
    const ttl = 1_500;
    proxy.refuse(undefined);
    const key = uniqueKey();
    const lock = await app.locks.acquire(key, { ttl });
    // The connection for wake-ups may not be open yet.
    await eventually(async () => {
      expect(await report()).toMatchObject({ locks: up });
      return true;
    });
    proxy.refuse('ERR no', key);
    const late = await eventually(async () => {
      const now = await report();
      return now.locks.reasons.includes('renewals') ? now : undefined;
    }, ttl);
    expect([late?.http, late?.locks.status, lock.isHeld]).toEqual([200, 'degraded', true]);
    expect(late?.locks.renewalLagMs).toBeGreaterThanOrEqual(ttl / 3);
    expect(late?.locks.renewalLagMs).toBeLessThan((2 * ttl) / 3);
    proxy.refuse(undefined);
    await eventually(async () => (await report()).locks.status === 'up');
    expect(lock.isHeld).toBe(true);
    await lock.release();
  });
});

class HealthIndicatorService {}

const down = { locks: expect.objectContaining({ status: 'down', code: 'LOCK_BACKEND' }) };

describe('the health of locks, while Redis is down', () => {
  /** Terminus 10 provides this class. Versions 11 and 12 also provide `HealthIndicatorService`. */
  class HealthCheckService {}

  it.each([
    { version: 10, providers: [HealthCheckService], isThrown: true },
    { version: 11, providers: [HealthCheckService, HealthIndicatorService], isThrown: false },
    { version: 'none', providers: [], isThrown: false },
  ])('is reported in the form that Terminus $version expects', async ({ providers, isThrown }) => {
    class Terminus {}
    const module = await startModule({
      imports: [RedisLockTestingModule.forRoot(), { module: Terminus, providers }],
      providers: [RedisLockHealthIndicator],
    });
    module.get(LockTestControl).fail();
    const report = module.get(RedisLockHealthIndicator).check();
    if (isThrown) expect(await rejection(report)).toMatchObject({ isHealthCheckError: true, causes: down });
    else expect(await report).toEqual(down);
  });

  it('is thrown for Terminus 10 with useLocksInMemory() too', async () => {
    class Terminus {}
    const builder = Test.createTestingModule({
      imports: [RedisLockModule.forRoot(), { module: Terminus, providers: [HealthCheckService] }],
      providers: [RedisLockHealthIndicator],
    });
    const control = useLocksInMemory(builder);
    const module = await builder.compile();
    cleanUp(() => module.close());

    control.fail();
    const report = module.get(RedisLockHealthIndicator).check();
    expect(await rejection(report)).toMatchObject({ isHealthCheckError: true, causes: down });
  });
});
