import { Injectable } from '@nestjs/common';
import { Interval, Timeout } from '@nestjs/schedule';
import { OnOneReplica } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

@Injectable()
export class Marketplace {
  constructor(private readonly warehouse: Warehouse) {}

  @Interval(45_000)
  @OnOneReplica('poll')
  async poll(): Promise<void> {
    await this.warehouse.fetchOrders();
  }

  @Timeout(5_000)
  @OnOneReplica('warm-up', { minHold: '10m' }) // longer than a deploy takes
  async warmUp(): Promise<void> {
    await this.warehouse.fillCache();
  }
}
