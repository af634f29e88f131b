import { Injectable } from '@nestjs/common';
import { LockBackendError, lockKey, LockNotAcquiredError, RedisLockService } from 'nestjs-redis-lock';

@Injectable()
export class Catalogs {
  constructor(private readonly locks: RedisLockService) {}

  async refresh(shop: string, download: () => Promise<void>) {
    try {
      await this.locks.withLock(lockKey`catalog:${shop}`, { wait: 0 }, download);
      return 'refreshed';
    } catch (error) {
      if (error instanceof LockNotAcquiredError) return 'in progress'; // another caller holds the lock
      if (error instanceof LockBackendError) return 'postponed'; // Redis is down
      throw error; // any other error, such as one from download()
    }
  }
}
