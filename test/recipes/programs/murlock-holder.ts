import { NestFactory } from '@nestjs/core';
import { TEST_LIMIT_MS } from '../../support/timeouts.mjs';
import { MurLock, MurLockModule } from './murlock.js';

const { REDIS_OPTIONS = '', ORDER = '' } = process.env;

class OrderService {
  /** Holds its lock until the process is killed. murlock finds the parameter by its name. */
  @MurLock(TEST_LIMIT_MS, '_order.id')
  async pay(_order: unknown): Promise<void> {
    console.log('runs');
    await new Promise(() => undefined);
  }
}

const redisOptions = JSON.parse(REDIS_OPTIONS) as object;
const imports = [MurLockModule.forRoot({ redisOptions, wait: 1, maxAttempts: 1, logLevel: 'error' })];
const root = { module: class RootModule {}, imports, providers: [OrderService] };
const app = await NestFactory.createApplicationContext(root, { logger: false });
try {
  await app.get(OrderService).pay(JSON.parse(ORDER));
} catch (error) {
  if (!String(error).includes('Failed to obtain lock')) throw error;
  console.log('refused');
}
await app.close();
