import { Injectable } from '@nestjs/common';
import { Interval, Timeout } from '@nestjs/schedule';
import { OnOneReplica, RedisLockService } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

@Injectable()
export class Marketplace {
  constructor(
    private readonly locks: RedisLockService,
    private readonly warehouse: Warehouse,
  ) {}

  @Interval(45_000)
  @OnOneReplica('poll')
  async poll(): Promise<void> {
    await this.warehouse.fetchOrders();
  }

  /** A caller that holds the lock of the job is not mistaken for the timer. */
  async pollNow(): Promise<void> {
    await this.locks.withLock('poll', () => this.poll());
  }

  @Timeout(5_000)
  @OnOneReplica('warm-up', { minHold: '10m' }) // longer than a deploy takes
  async warmUp(): Promise<void> {
    await this.warehouse.fillCache();
  }
}
