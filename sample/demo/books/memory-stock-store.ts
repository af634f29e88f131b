import { Injectable } from '@nestjs/common';
import type { Ledger, Order } from './item.interface.js';
import { StaleWriterError, StockStore } from './stock-store.js';

/** Number of orders in a ledger. */
const LAST_ORDERS = 6;

interface Item {
  readonly delivered: number;
  readonly orders: Order[];
  stock: number;
  /** The greatest fencing token so far. */
  fence: number;
}

/** The stock, in memory. */
@Injectable()
export class MemoryStockStore extends StockStore {
  private readonly items = new Map<string, Item>();

  override async read(itemId: string, fencingToken?: number): Promise<number> {
    const item = this.item(itemId);
    pass(item, fencingToken);
    return item.stock;
  }

  override async write(itemId: string, stock: number, order: Order): Promise<void> {
    const item = this.item(itemId);
    pass(item, order.fencingToken);
    item.stock = stock;
    item.orders.unshift(order);
  }

  override async restock(itemId: string, amount: number): Promise<void> {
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
function pass(item: Item, fencingToken = item.fence): void {
  if (fencingToken < item.fence) throw new StaleWriterError();
  item.fence = fencingToken;
}
