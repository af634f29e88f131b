import { Injectable } from '@nestjs/common';
import type { Ledger, Order } from './item.interface.js';
import { StaleWriterError } from './stale-writer.error.js';

/** Number of orders in a ledger. */
const LAST_ORDERS = 6;

interface Item {
  readonly delivered: number;
  readonly orders: Order[];
  stock: number;
  /** The greatest fencing token so far. */
  fence: number;
}

/**
 * Stands for your database. It keeps the stock in memory, so processes do not share it.
 *
 * Its fencing check rejects a caller with `StaleWriterError` if a caller with a greater fencing token has already read
 * or written the item.
 */
@Injectable()
export class StockStore {
  private readonly items = new Map<string, Item>();

  async read(itemId: string, fencingToken?: number): Promise<number> {
    const item = this.item(itemId);
    checkFence(item, fencingToken);
    return item.stock;
  }

  /** Writes the new stock, and the order that changed it. */
  async write(itemId: string, stock: number, order: Order): Promise<void> {
    const item = this.item(itemId);
    checkFence(item, order.fencingToken);
    item.stock = stock;
    item.orders.unshift(order);
  }

  /** Starts from scratch with `amount` items and no orders. */
  async restock(itemId: string, amount: number): Promise<void> {
    this.items.set(itemId, { delivered: amount, stock: amount, orders: [], fence: this.fence(itemId) });
  }

  ledger(itemId: string): Ledger {
    const { delivered, stock, orders } = this.item(itemId);
    return { delivered, stock, sold: orders.length, lastOrders: orders.slice(0, LAST_ORDERS) };
  }

  /** The greatest fencing token that has read or written the item. */
  fence(itemId: string): number {
    return this.item(itemId).fence;
  }

  private item(itemId: string): Item {
    const item = this.items.get(itemId) ?? { delivered: 0, stock: 0, orders: [], fence: 0 };
    this.items.set(itemId, item);
    return item;
  }
}

/** Reading counts too, because the data that a later holder has read must not change any more. */
function checkFence(item: Item, fencingToken = item.fence): void {
  if (fencingToken < item.fence) throw new StaleWriterError();
  item.fence = fencingToken;
}
