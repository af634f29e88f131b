import type { ShopChild } from '../launcher/shop-child.js';
import type { OwnRedis } from '../redis/own-redis.js';

/** The processes that faults can disturb. */
export class Parts {
  constructor(
    readonly shops: readonly ShopChild[],
    /** `undefined` without Redis, and with the user's own Redis. */
    readonly redis: OwnRedis | undefined,
    readonly redisUrl: string | undefined,
  ) {}
}
