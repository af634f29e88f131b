import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { CurrentRun, OnOneReplica, type RunningJob } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

@Injectable()
export class PriceImport {
  constructor(private readonly warehouse: Warehouse) {}

  @Cron('*/15 * * * *', { timeZone: 'UTC' })
  @OnOneReplica('prices', { maxHold: '10m' })
  async run(@CurrentRun() run: RunningJob): Promise<void> {
    await this.warehouse.importPrices(run.signal); // passes the signal on to fetch()
  }
}
