import { Injectable } from '@nestjs/common';
import { lockKey, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { Accounts } from './accounts.js';

export interface Booking {
  readonly from: string;
  readonly to: string;
  readonly cents: number;
}

@Injectable()
export class BookingImport {
  constructor(
    private readonly locks: RedisLockService,
    private readonly accounts: Accounts,
  ) {}

  /** Books the whole file or nothing. */
  async book(bookings: readonly Booking[]): Promise<void> {
    if (bookings.length === 0) return; // a lock needs at least one key
    const names = [...new Set(bookings.flatMap(({ from, to }) => [from, to]))]; // duplicates would count as keys
    const keys = names.map((name) => lockKey`account:${name}`);
    await this.locks.withLock(keys, { wait: 60_000 }, async ({ signal }) => {
      const balances = await this.accounts.read(names);
      for (const { from, to, cents } of bookings) {
        balances.set(from, (balances.get(from) ?? 0) - cents);
        balances.set(to, (balances.get(to) ?? 0) + cents);
      }
      signal.throwIfAborted(); // if the lock is lost, write nothing
      await this.accounts.write(balances); // one statement or one transaction
    });
  }

  @WithLock('account:{0}') // the same lock, for one account
  async deposit(name: string, cents: number): Promise<void> {
    const balances = await this.accounts.read([name]);
    this.locks.current()?.signal.throwIfAborted();
    await this.accounts.write(balances.set(name, (balances.get(name) ?? 0) + cents));
  }
}
