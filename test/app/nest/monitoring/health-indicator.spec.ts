import { describe, expect, it } from '@jest/globals';
import type { Provider } from '@nestjs/common';
import { RedisLockModule, RedisLockOptionsError, RedisLockService } from 'nestjs-redis-lock';
import { RedisLockHealthIndicator } from 'nestjs-redis-lock/terminus';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { eventually } from '../../../support/eventually.js';
import { startFaultProxy } from '../../../support/fault-proxy.js';
import { HANG_TIMEOUT_MS, LONG_TIMEOUTS } from '../../../support/timeouts.mjs';
import { startRedis } from '../../../support/redis-server.js';
import { startModule } from '../../../support/start-module.js';
import { rejection, watch } from '../../../support/watch.js';

/** Terminus 10 provides this class, and no `HealthIndicatorService`. */
class HealthCheckService {}

async function startBehindProxy(providers: Provider[] = []) {
  const redis = await startRedis();
  const proxy = await startFaultProxy(redis.port);
  const module = await startModule({
    imports: [RedisLockModule.forRoot({ ...LONG_TIMEOUTS, connection: proxy.url, keyPrefix: 'lock:' })],
    providers: [RedisLockHealthIndicator, ...providers],
  });
  const health = module.get(RedisLockHealthIndicator);
  await eventually(async () => (await health.check('locks', { slow: HANG_TIMEOUT_MS })).locks.status === 'up');

  return { redis, proxy, health, locks: module.get(RedisLockService) };
}

describe('the health indicator', () => {
  it('is degraded while the connection for wake-ups does not open, and up once it does', async () => {
    const { redis, proxy, health, locks } = await startBehindProxy();
    const check = async () => (await health.check('locks', { slow: HANG_TIMEOUT_MS })).locks;
    await redis.command('SET', 'lock:a', 'a stranger', 'PX', HANG_TIMEOUT_MS);

    const blackHole = await startFaultProxy(redis.port);
    blackHole.set('black-hole');
    proxy.leadTo(Number(new URL(blackHole.url).port));
    watch(locks.acquire('a', { wait: Infinity, backendWait: Infinity }));
    await eventually(async () => (await check()).status !== 'up');
    expect(await check()).toMatchObject({ status: 'degraded', reasons: ['wakeUps'], wakeUps: 'opening' });

    proxy.leadTo(undefined);
    blackHole.cut();
    await eventually(async () => (await check()).wakeUps === 'open');
    expect(await check()).toMatchObject({ status: 'up', reasons: [] });
  });

  it('names the round trip as the reason when Redis fails at once', async () => {
    const module = await startModule({
      imports: [RedisLockTestingModule.forRoot()],
      providers: [RedisLockHealthIndicator],
    });
    module.get(LockTestControl).fail();

    const { locks } = await module.get(RedisLockHealthIndicator).check('locks', { slow: HANG_TIMEOUT_MS });
    expect(locks).toMatchObject({ status: 'down', reasons: ['roundTrip'], code: 'LOCK_BACKEND' });
  });

  it('refuses a call without its object or its service', async () => {
    const health = new RedisLockHealthIndicator(undefined as never);

    await expect(health.check.call(undefined)).rejects.toThrow(RedisLockOptionsError);
    await expect(health.check()).rejects.toThrow(RedisLockOptionsError);
  });

  it("on Terminus 10, throws for a slow Redis only with degradedAs: 'down'", async () => {
    const { proxy, health } = await startBehindProxy([HealthCheckService]);
    const slow = (status: string) => ({ locks: { status, reasons: ['roundTrip'] } });
    proxy.delay(30);

    expect(await health.check('locks', { slow: 20 })).toMatchObject(slow('degraded'));
    expect(await health.check('locks', { slow: 20, degradedAs: 'up' })).toMatchObject(slow('up'));

    const error = await rejection(health.check('locks', { slow: 20, degradedAs: 'down' }));
    expect(error).toMatchObject({ isHealthCheckError: true, causes: slow('down') });
  });
});
