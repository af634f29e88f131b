import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { CurrentRun, OnOneReplica, type RunningJob } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

@Injectable()
export class Archive {
  constructor(private readonly warehouse: Warehouse) {}

  @Cron('0 * * * *', { timeZone: 'UTC' })
  @OnOneReplica('archive')
  async run(@CurrentRun() run: RunningJob): Promise<void> {
    let hasMore = true;
    while (hasMore && !run.signal.aborted) {
      hasMore = await this.warehouse.archiveBatch();
    }
  }
}
