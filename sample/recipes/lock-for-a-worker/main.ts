import { EventEmitter, once } from 'node:events';
import { BullModule } from '@nestjs/bullmq';
import { NestFactory } from '@nestjs/core';
import { Queue } from 'bullmq';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { Backend, Orders, Shipments, Shop, type OrderState } from './orders.js';

/** A customer buys order 7, and the worker that ships it starts later. */
export async function show(redisUrl: string, say: (line: string) => void): Promise<void> {
  const events = new EventEmitter();
  const states = new Map<number, OrderState>();
  const backend: Backend = {
    loadState: async (order) => states.get(order) ?? 'open',
    saveState: async (order, state) => void states.set(order, state),
    charge: async (order) => say(`order ${order} is paid`),
    sendParcel: async (order) => {
      say(`order ${order} is shipped`);
      events.emit('shipped');
    },
  };
  const queueOptions = { connection: { url: redisUrl }, prefix: 'recipe' };
  const start = (service: typeof Orders | typeof Shipments) => {
    const imports = [
      RedisLockModule.forRoot({ connection: redisUrl }),
      BullModule.forRoot(queueOptions),
      BullModule.registerQueue({ name: 'shipments' }),
    ];
    const providers = [service, Shop, { provide: Backend, useValue: backend }];
    const module = { module: class ShopModule {}, imports, providers };
    return NestFactory.createApplicationContext(module, { logger: ['error', 'warn'] });
  };
  const apps = [await start(Orders)];
  const queue = new Queue('shipments', queueOptions);
  try {
    await apps[0]?.get(Orders).buy(7);
    const change = await apps[0]?.get(RedisLockService).tryAcquire('order:7');
    say(`can somebody change order 7 now? ${change === null ? 'no' : 'yes'}`);
    const shipped = once(events, 'shipped');
    apps.push(await start(Shipments));
    await shipped;
  } finally {
    await Promise.all(apps.map((app) => app.close()));
    await queue.obliterate();
    await queue.close();
  }
}
