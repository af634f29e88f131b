import { Injectable } from '@nestjs/common';
import { lockKey, RedisLockService } from 'nestjs-redis-lock';

@Injectable()
export class Invoices {
  constructor(private readonly locks: RedisLockService) {}

  async trySend(id: string, deliver: () => Promise<void>) {
    await using lock = await this.locks.tryAcquire(lockKey`invoice:${id}`); // null if the lock is already held
    if (lock) await deliver();
  }
}
