import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { WithLock } from 'nestjs-redis-lock';

export abstract class LocalCache {
  abstract reload(): Promise<void>;
}

@Injectable()
export class CacheJob {
  constructor(private readonly cache: LocalCache) {}

  @Cron('0 * * * *', { timeZone: 'UTC' })
  @WithLock('refresh', { onEveryReplica: true, wait: '5m' })
  async refresh(): Promise<void> {
    await this.cache.reload();
  }
}
