import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { CurrentLock, OnOneReplica, type Lock } from 'nestjs-redis-lock';
import { Pool } from 'pg';
import { Warehouse } from './warehouse.js';

// The column `token` is a bigint that starts at 0.
const SAVE = 'update stock_total set pieces = $1, token = $2 where token <= $2';

@Injectable()
export class StockTotal {
  constructor(
    private readonly warehouse: Warehouse,
    private readonly db: Pool,
  ) {}

  @Cron('0 4 * * *', { timeZone: 'UTC' })
  @OnOneReplica('stock-total', { catchUp: '6h', onInterrupted: 'repeat' })
  async run(@CurrentLock() lock: Lock): Promise<void> {
    const pieces = await this.warehouse.countStock();
    const { rowCount } = await this.db.query(SAVE, [pieces, lock.fencingToken]);
    if (rowCount === 0) throw new Error('A later run has saved its total already.');
  }
}
