import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { INestApplication } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Redis } from 'ioredis';
import { RedisLockModule } from 'nestjs-redis-lock';
import { CardProvider } from './card-provider.js';
import { PaymentController } from './payment.controller.js';
import { Receipts } from './receipts.js';

/** A client loses its connection while its card is being charged, and retries on another replica. */
export async function show(redisUrl: string, say: (line: string) => void): Promise<void> {
  const redis = new Redis(redisUrl);
  const connection = new AbortController();
  const cards: CardProvider = {
    async charge(cents) {
      say(`the card is charged: ${cents} cents`);
      connection.abort();
      await sleep(200);
      return { id: randomUUID(), cents };
    },
  };
  const module = {
    module: class ShopModule {},
    imports: [RedisLockModule.forRoot({ connection: redis })],
    controllers: [PaymentController],
    providers: [Receipts, { provide: Redis, useValue: redis }, { provide: CardProvider, useValue: cards }],
  };
  const start = async (): Promise<INestApplication> => {
    const replica = await NestFactory.create(module, { logger: ['error', 'warn'], forceCloseConnections: true });
    return replica.listen(0, '127.0.0.1').then(() => replica);
  };
  const [first, second] = await Promise.all([start(), start()]);

  const headers = { 'content-type': 'application/json', 'idempotency-key': randomUUID() };
  const pay = async (replica: INestApplication, signal: AbortSignal | null = null): Promise<unknown> => {
    const request = { method: 'POST', headers, body: JSON.stringify({ cents: 4200 }), signal };
    const response = await fetch(`${await replica.getUrl()}/orders/42/payments`, request);
    assert.equal(response.status, 201);
    return response.json();
  };
  try {
    await assert.rejects(pay(first, connection.signal), { name: 'AbortError' });
    say('the connection breaks, and the client tries again');
    const receipt = await pay(second);
    say('the client has its receipt');
    assert.deepEqual(await pay(first), receipt);
    say('it asks once more, and gets the same receipt');
  } finally {
    await Promise.all([first.close(), second.close()]);
    await redis.quit();
  }
}
