import type { ShopChild } from '../launcher/shop-child.js';
import type { OwnRedis } from '../redis/own-redis.js';

/** The processes that faults can disturb. */
export class Processes {
  constructor(
    readonly shops: readonly ShopChild[],
    /** The Redis that the demo started. Undefined if the demo runs without Redis, or with `REDIS_URL`. */
    readonly redis: OwnRedis | undefined,
    readonly redisUrl: string | undefined,
  ) {}
}
