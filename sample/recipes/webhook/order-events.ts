import { Injectable } from '@nestjs/common';
import { Database } from './database.js';
import { Orders, type OrderEvent } from './orders.js';

// The column `id` is the primary key, so it stops a duplicate even if the lock is lost.
const STORE_ID = 'insert into handled_event (id) values ($1) on conflict (id) do nothing';

@Injectable()
export class OrderEvents {
  constructor(
    private readonly db: Database,
    private readonly orders: Orders,
  ) {}

  /** Stores the ID and changes the order in one transaction, so that a failure leaves both to the retry. */
  handleOnce(event: OrderEvent): Promise<void> {
    return this.db.transaction(async (sql) => {
      const { rowCount } = await sql.query(STORE_ID, [event.id]);
      if (rowCount === 1) await this.orders.apply(sql, event);
    });
  }
}
