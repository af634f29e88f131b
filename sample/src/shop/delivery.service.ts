import { Injectable } from '@nestjs/common';
import { lockKey, RedisLockService } from 'nestjs-redis-lock';
import { StockStore, type Delivery } from './stock-store.js';

@Injectable()
export class DeliveryService {
  constructor(
    private readonly locks: RedisLockService,
    private readonly stock: StockStore,
  ) {}

  /** A sale in progress would overwrite the new stock. So a delivery locks the same key as a sale. */
  async unload(itemId: string, delivery: Delivery): Promise<boolean> {
    return this.locks.withLock(lockKey`item:${itemId}`, (lock) => this.stock.add(itemId, delivery, lock.fencingToken));
  }
}
