import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { CurrentRun, OnOneReplica, type RunningJob } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

@Injectable()
export class DailyExport {
  constructor(private readonly warehouse: Warehouse) {}

  @Cron('0 22 * * *', { timeZone: 'UTC' })
  @OnOneReplica('daily-export', { catchUp: '6h', onInterrupted: 'repeat' })
  async run(@CurrentRun() run: RunningJob): Promise<void> {
    for (const shop of await this.warehouse.shops()) {
      run.signal.throwIfAborted(); // stops between two shops
      await this.warehouse.exportDay(run.due, shop); // replaces an earlier export of that day
    }
  }
}
