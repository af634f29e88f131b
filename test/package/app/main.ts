// A typical user's app. It runs three times: with in-memory locks, with a Redis URL, and with its own Redis client.
import 'reflect-metadata';
import * as assert from 'node:assert';
import { Controller, type DynamicModule, Module, Param, Post } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { CurrentLock, type Lock, RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { newClient } from './client.js';

@Controller('orders')
export class OrdersController {
  @Post(':id')
  @WithLock('order:{params.id}', { wait: 0 })
  async pay(@Param('id') id: string, @CurrentLock() lock: Lock): Promise<{ id: string; held: boolean }> {
    return { id, held: lock.isHeld };
  }
}

async function serve(locks: DynamicModule): Promise<void> {
  class AppModule {}
  Module({ imports: [locks], controllers: [OrdersController] })(AppModule);
  const app = await NestFactory.create(AppModule, { logger: ['error', 'warn'], abortOnError: false });
  await app.listen(0, '127.0.0.1');
  const url = await app.getUrl();
  const post = (): Promise<Response> => fetch(`${url}/orders/1`, { method: 'POST' });
  assert.deepStrictEqual(await (await post()).json(), { id: '1', held: true });
  assert.strictEqual(await app.get(RedisLockService).withLock('order:1', async () => (await post()).status), 409);
  assert.strictEqual((await post()).status, 201);
  await app.close();
}

async function main(url = ''): Promise<void> {
  // If the process exits before the last step, it reports a failure.
  process.exitCode = 1;
  // Other apps use the same server. On a busy machine, it may take longer than the default to connect.
  const options = { keyPrefix: `app-${process.pid}:`, defaults: { backendWait: 60_000 } };
  await serve(RedisLockTestingModule.forRoot());
  await serve(RedisLockModule.forRootAsync({ useFactory: () => ({ connection: url, ...options }) }));
  await serve(RedisLockModule.forRoot({ connection: newClient(url), ...options }));
  process.exitCode = 0;
}

void main(process.env.REDIS_URL);
