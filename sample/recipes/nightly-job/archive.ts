import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { CurrentLock, OnOneReplica, type Lock } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

@Injectable()
export class Archive {
  constructor(private readonly warehouse: Warehouse) {}

  @Cron('0 * * * *', { timeZone: 'UTC' })
  @OnOneReplica('archive')
  async run(@CurrentLock() lock: Lock): Promise<void> {
    let hasMore = true;
    while (hasMore && !lock.signal.aborted) {
      hasMore = await this.warehouse.archiveBatch();
    }
  }
}
