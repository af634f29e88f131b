import type { PoolClient } from 'pg';

export interface OrderEvent {
  readonly id: string;
  readonly orderId: string;
}

/** Stands in for your own code. */
export abstract class Orders {
  /** Reads and changes the event's order, in the transaction of `sql`. */
  abstract apply(sql: PoolClient, event: OrderEvent): Promise<void>;
}
