import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { MetricsController } from '../../../docs/recipes/prometheus/metrics.controller.js';
import { MetricsModule } from './metrics.module.js';

/** One caller pays an order, one finds the lock held, and one loses its lock. Then both metrics pages are read. */
export async function show(redisUrl: string, say: (line: string) => void): Promise<void> {
  const port = await freePort();
  const shop = {
    module: class ShopModule {},
    imports: [RedisLockModule.forRoot({ connection: redisUrl }), MetricsModule.forRoot(port)],
    controllers: [MetricsController],
  };
  const app = await NestFactory.create(shop, { logger: ['error'] });
  try {
    await app.listen(0, '127.0.0.1');
    const locks = app.get(RedisLockService);
    const label = 'order:{0}'; // @WithLock('order:{0}') has this label by default
    await locks.withLock('order:1', { label }, async () => {
      await locks.tryAcquire('order:1', { label, reentry: 'wait' });
    });
    await locks.withLock('order:2', { label }, async () => {
      await locks.forceRelease('order:2');
    });
    for (const [by, url] of [
      ['OpenTelemetry', `http://127.0.0.1:${port}`],
      ['prom-client', await app.getUrl()],
    ]) {
      const page = await (await fetch(`${url}/metrics`)).text();
      const counters = page.split('\n').filter((line) => /^nestjs_redis_lock_(calls|losses)_total/.test(line));
      for (const line of counters) say(`${by}: ${line}`);
    }
  } finally {
    await app.close();
  }
}
