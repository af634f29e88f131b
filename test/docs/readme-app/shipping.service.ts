import { Injectable } from '@nestjs/common';
import { lockKey, RedisLockService } from 'nestjs-redis-lock';

@Injectable()
export class ShippingService {
  constructor(private readonly locks: RedisLockService) {}

  async ship(id: number) {
    return this.locks.withLock(lockKey`order:${id}`, async () => {
      return { order: id, shipped: true }; // same key, so this never overlaps with a payment
    });
  }
}
