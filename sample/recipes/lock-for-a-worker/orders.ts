import { InjectQueue, Processor, WorkerHost } from '@nestjs/bullmq';
import { Injectable } from '@nestjs/common';
import type { Job, Queue } from 'bullmq';
import { lockKey, RedisLockService, WithLock } from 'nestjs-redis-lock';

export interface Shipment {
  order: number;
  ticket: string;
}

export abstract class Shop {
  abstract pay(order: number): Promise<void>;
  abstract ship(order: number): Promise<void>;
}

@Injectable()
export class Orders {
  constructor(
    private readonly locks: RedisLockService,
    private readonly shop: Shop,
    @InjectQueue('shipments') private readonly shipments: Queue<Shipment>,
  ) {}

  async buy(order: number): Promise<void> {
    await this.locks.withLock(lockKey`order:${order}`, async (lock) => {
      await this.shop.pay(order);
      await this.shipments.add('ship', { order, ticket: await lock.handOff(60_000) });
    });
  }
}

@Processor('shipments')
export class Shipments extends WorkerHost {
  constructor(private readonly shop: Shop) {
    super();
  }

  @WithLock('order:{0.data.order}', { ticket: ({ args: [job] }) => job.data.ticket })
  async process(job: Job<Shipment>): Promise<void> {
    await this.shop.ship(job.data.order);
  }
}
