import { ConflictException, Injectable } from '@nestjs/common';
import { lockKey, RedisLockService } from 'nestjs-redis-lock';
import { Pool } from 'pg';

// The read stores the token. Otherwise an earlier holder could still write between this read and its write.
// It compares with <=, because a holder that changes the row twice has the same token both times.
const READ = 'update account set token = $2 where id = $1 and token <= $2 returning balance';
const WRITE = 'update account set balance = $3 where id = $1 and token = $2';

@Injectable()
export class Accounts {
  constructor(
    private readonly locks: RedisLockService,
    private readonly db: Pool,
  ) {}

  /** Reads the balance, calls `change`, which may be slow, and writes its result. */
  change(id: string, change: (balance: number) => Promise<number>): Promise<number> {
    return this.locks.withLock(lockKey`account:${id}`, async ({ fencingToken }) => {
      const { rows } = await this.db.query<{ balance: number }>(READ, [id, fencingToken]);
      if (!rows[0]) throw new ConflictException(`There is no account ${id}, or a later holder has it`);
      const balance = await change(rows[0].balance);
      const { rowCount } = await this.db.query(WRITE, [id, fencingToken, balance]);
      if (rowCount === 0) throw new ConflictException(`A later holder has account ${id}`);
      return balance;
    });
  }
}
