import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { OnOneReplica, RedisLockService } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

@Injectable()
export class DailyExport {
  constructor(
    private readonly locks: RedisLockService,
    private readonly warehouse: Warehouse,
  ) {}

  @Cron('0 22 * * *', { timeZone: 'UTC' })
  @OnOneReplica('daily-export', { catchUp: '6h', onInterrupted: 'repeat' })
  async run(): Promise<void> {
    // A late run may begin after midnight, so the day comes from the tick and not from the clock.
    const thisRun = await this.locks.lastRun('daily-export');
    await this.warehouse.exportDay(new Date(thisRun?.due ?? Date.now()));
  }
}
