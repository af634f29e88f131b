import { Injectable, Logger, type OnApplicationShutdown } from '@nestjs/common';
import { Redis } from 'ioredis';
import { REDIS_URL } from '../redis-url.js';
import { StaleWriterError } from './stale-writer.error.js';

export interface Delivery {
  readonly id: string;
  readonly amount: number;
}

/** Begins each script. A read raises the fence too, because what a later holder has read must not change any more. */
const CHECK_FENCE = `
  local item, token = KEYS[1], ARGV[1]
  if token ~= '' then
    local fence = redis.call('HGET', item, 'fence') or 0
    if tonumber(token) < tonumber(fence) then return 'stale' end
    redis.call('HSET', item, 'fence', token)
  end
`;
const READ = `return redis.call('HGET', item, 'stock') or 0`;
const WRITE = `redis.call('HSET', item, 'stock', ARGV[2])`;
const ADD = `
  local id, amount = ARGV[2], ARGV[3]
  if redis.call('HSETNX', item, 'delivery:' .. id, amount) == 0 then return 'repeated' end
  redis.call('HINCRBY', item, 'stock', amount)
  return 'added'
`;

/**
 * Keeps each item in a Redis hash. A method throws `StaleWriterError` if a greater fencing token has used the item.
 * Redis runs a script in one step, so nothing can come between that check and the write.
 *
 * A real database does better. A restart or a failover that loses a lock can also lose the latest stock, fence and
 * deliveries here, while a database keeps what it has committed. It can also store the order in the same transaction.
 */
@Injectable()
export class StockStore implements OnApplicationShutdown {
  private readonly redis: Redis;

  constructor() {
    // The lock module accepts more than ioredis does, such as 'memory:'.
    const isAddress = /^(rediss?:\/\/|[\w.-]+:\d+$)/.test(REDIS_URL);
    if (!isAddress) throw new Error('The stock needs a Redis. Begin REDIS_URL with redis:// or rediss://.');

    // A write that has timed out may still reach Redis later.
    this.redis = new Redis(REDIS_URL, { commandTimeout: 5_000 });
    this.redis.on('error', (error) => Logger.warn(`The connection failed: ${String(error)}`, StockStore.name));
  }

  async read(itemId: string, fencingToken?: number): Promise<number> {
    return Number(await this.run(READ, itemId, fencingToken));
  }

  async write(itemId: string, stock: number, fencingToken?: number): Promise<void> {
    await this.run(WRITE, itemId, fencingToken, stock);
  }

  /** Adds a delivery to the stock, and keeps its ID for good. Returns `false` if the item already has that ID. */
  async add(itemId: string, { id, amount }: Delivery, fencingToken: number): Promise<boolean> {
    return (await this.run(ADD, itemId, fencingToken, id, amount)) === 'added';
  }

  /** Nest calls `onModuleDestroy()` too early, while the holder of a lock may still have to write. */
  onApplicationShutdown(): void {
    this.redis.disconnect();
  }

  private async run(script: string, itemId: string, fencingToken?: number, ...args: (string | number)[]) {
    const reply = await this.redis.eval(CHECK_FENCE + script, 1, `shop:item:${itemId}`, fencingToken ?? '', ...args);
    if (reply === 'stale') throw new StaleWriterError();
    return reply;
  }
}
