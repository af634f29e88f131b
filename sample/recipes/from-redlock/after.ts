import { Injectable, Module } from '@nestjs/common';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';

@Injectable()
export class Transfers {
  constructor(private readonly locks: RedisLockService) {}

  transfer(from: string, to: string, book: (signal: AbortSignal) => Promise<void>): Promise<void> {
    // No lockKey here: the keys have to match redlock's, and redlock does not escape values.
    return this.locks.withLock([`account:${from}`, `account:${to}`], { ttl: 5_000 }, ({ signal }) => book(signal));
  }
}

@Module({
  imports: [
    RedisLockModule.forRootAsync({
      useFactory: () => ({ connection: process.env.REDIS_URL ?? 'redis://localhost:6379', keyPrefix: '' }), // redlock has none
    }),
  ],
  providers: [Transfers],
})
export class TransferModule {}
