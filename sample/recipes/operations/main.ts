import { once } from 'node:events';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { StuckLocks } from './stuck-locks.js';

/** An export hangs on an unresponsive partner and blocks the next one. An operator finds and ends it. */
export async function show(redisUrl: string, say: (line: string) => void): Promise<void> {
  const office = {
    module: class OfficeModule {},
    imports: [RedisLockModule.forRoot({ connection: redisUrl })],
    providers: [StuckLocks],
  };
  const app = await NestFactory.createApplicationContext(office, { logger: ['error'] });
  try {
    const locks = app.get(RedisLockService);
    const lock = await locks.acquire('export:orders', { metadata: 'export of May' });
    const first = once(lock.signal, 'abort').then(() => say(`the export of May stops: ${String(lock.signal.reason)}`));
    const second = locks.withLock('export:orders', () => say('the export of June begins'));

    const stuck = app.get(StuckLocks);
    for (const info of await stuck.find('export:')) {
      const [host, pid] = info.owner.split(':');
      say(`${info.key}: held by ${info.metadata} on ${host}, process ${pid}; ${info.waiting} waits`);
      say('the operator releases it by force');
      if (!(await stuck.release(info))) say('the lock has another holder by now');
    }
    await Promise.all([first, second]);
    await lock.release();
  } finally {
    await app.close();
  }
}
