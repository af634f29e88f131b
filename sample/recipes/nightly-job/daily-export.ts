import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { CurrentRun, OnOneReplica, type RunningJob } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

@Injectable()
export class DailyExport {
  constructor(private readonly warehouse: Warehouse) {}

  @Cron('0 22 * * *', { timeZone: 'UTC' })
  @OnOneReplica('daily-export', { catchUp: '6h', onInterrupted: 'repeat', recordErrorMessage: true })
  async run(@CurrentRun() run: RunningJob): Promise<void> {
    // A late run may begin after midnight, so the day comes from the tick and not from the clock.
    await this.warehouse.exportDay(run.due);
  }
}
