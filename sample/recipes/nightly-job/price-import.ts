import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { CurrentLock, OnOneReplica, type Lock } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

@Injectable()
export class PriceImport {
  constructor(private readonly warehouse: Warehouse) {}

  @Cron('*/15 * * * *', { timeZone: 'UTC' })
  @OnOneReplica('prices', { maxHold: '10m' })
  async run(@CurrentLock() lock: Lock): Promise<void> {
    await this.warehouse.importPrices(lock.signal); // passes the signal on to fetch()
  }
}
