import { Injectable } from '@nestjs/common';
import { lockKey, RedisLockService } from 'nestjs-redis-lock';
import type { PoolClient } from 'pg';
import { Database } from './database.js';

const SEATS = 1;

@Injectable()
export class Seats {
  constructor(
    private readonly locks: RedisLockService,
    private readonly db: Database,
  ) {}

  /** Returns whether there was a seat left for the guest. */
  book(event: string, guest: string): Promise<boolean> {
    return this.locks.withLock(lockKey`event:${event}`, () =>
      this.db.transaction((sql) => this.take(sql, event, guest)),
    );
  }

  async take(sql: PoolClient, event: string, guest: string): Promise<boolean> {
    const { rows: guests } = await sql.query('select guest from booking where event = $1', [event]);
    if (guests.length >= SEATS) return false;
    await sql.query('insert into booking (event, guest) values ($1, $2)', [event, guest]);
    return true;
  }
}
