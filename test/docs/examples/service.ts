import { Injectable } from '@nestjs/common';
import { lockKey, RedisLockService } from 'nestjs-redis-lock';

@Injectable()
export class Invoices {
  constructor(private readonly locks: RedisLockService) {}

  async send(id: string, deliver: (fencingToken: number) => Promise<string>) {
    return this.locks.withLock(lockKey`invoice:${id}`, { ttl: 10_000, wait: 2_000 }, async (lock) => {
      lock.signal.throwIfAborted(); // right before each write: another process may hold the lock by now
      return deliver(lock.fencingToken); // let the storage reject smaller tokens
    });
  }

  async trySend(id: string, deliver: () => Promise<void>) {
    await using lock = await this.locks.tryAcquire(lockKey`invoice:${id}`); // null if the lock is already held
    if (lock) await deliver();
  }
}
