import { setTimeout as sleep } from 'node:timers/promises';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { OrderEvents } from './order-events.js';
import type { OrderEvent } from './orders.js';
import { sign } from './signature.guard.js';
import { WebhookController } from './webhook.controller.js';

/** Sends an event as its sender would, and returns the status of the response. */
export async function deliver(appUrl: string, event: Partial<OrderEvent>, signature?: string): Promise<number> {
  const body = JSON.stringify(event);
  const headers = { 'content-type': 'application/json', 'x-signature': signature ?? sign(body) };
  return (await fetch(`${appUrl}/webhooks/orders`, { method: 'POST', headers, body })).status;
}

/** One event arrives twice at the same time, and another arrives while its order is locked. */
export async function show(redisUrl: string, say: (line: string) => void): Promise<void> {
  const handled = new Set<string>();
  // The IDs are kept in memory, so that this program needs no PostgreSQL.
  const events: Pick<OrderEvents, 'handleOnce'> = {
    async handleOnce({ id }) {
      if (handled.has(id)) return;
      await sleep(50);
      handled.add(id);
      say(`the event "${id}" is handled`);
    },
  };
  const module = {
    module: class WebhookModule {},
    imports: [RedisLockModule.forRoot({ connection: redisUrl })],
    controllers: [WebhookController],
    providers: [{ provide: OrderEvents, useValue: events }],
  };
  const app = await NestFactory.create(module, { logger: ['error', 'warn'], rawBody: true });
  try {
    await app.listen(0, '127.0.0.1');
    const url = await app.getUrl();
    const send = (id: string) => deliver(url, { id, orderId: '12' });

    say(`its two deliveries: ${(await Promise.all([send('paid'), send('paid')])).join(', ')}`);

    const lock = await app.get(RedisLockService).acquire('order:12');
    say(`"refunded", while the order is locked: ${await send('refunded')}`);
    await lock.release();
    say(`its retry: ${await send('refunded')}`);
  } finally {
    await app.close();
  }
}
