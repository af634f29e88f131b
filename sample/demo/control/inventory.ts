import { Injectable } from '@nestjs/common';
import { StaleWriterError } from '../../src/shop/stale-writer.error.js';
import type { Delivery } from '../../src/shop/stock-store.js';

/** How many of the latest orders a ledger lists. */
const LAST_ORDERS = 6;

export interface Order {
  readonly buyer: number;
  /** The process that sold it. */
  readonly shop: string;
  /** The token of the lock that the sale was made under. */
  readonly fencingToken: number | undefined;
}

/** The stock and the orders of one item. */
export interface Ledger {
  readonly delivered: number;
  readonly stock: number;
  readonly sold: number;
  /** The latest orders, newest first. */
  readonly lastOrders: readonly Order[];
}

interface Item {
  readonly deliveryIds: Set<string>;
  readonly orders: Order[];
  delivered: number;
  stock: number;
  /** The greatest fencing token so far. */
  fence: number;
}

/**
 * The demo's database. It follows the rules of the app's `StockStore`, and also keeps a ledger for the page. It is not
 * in Redis, because the demo restarts Redis without its data, and also runs without one.
 */
@Injectable()
export class Inventory {
  private readonly items = new Map<string, Item>();

  read(itemId: string, fencingToken?: number): number {
    const item = this.item(itemId);
    checkFence(item, fencingToken);
    return item.stock;
  }

  /** Writes the new stock, and the order that changed it. */
  write(itemId: string, stock: number, order: Order): void {
    const item = this.item(itemId);
    checkFence(item, order.fencingToken);
    item.stock = stock;
    item.orders.unshift(order);
  }

  /** @returns `false` if the item already has a delivery with this ID. */
  add(itemId: string, { id, amount }: Delivery, fencingToken: number): boolean {
    const item = this.item(itemId);
    checkFence(item, fencingToken);
    if (item.deliveryIds.has(id)) return false;

    item.deliveryIds.add(id);
    item.delivered += amount;
    item.stock += amount;
    return true;
  }

  /** Forgets the last sale. The fence stays, so that a late write from that sale is still refused. */
  clear(itemId: string): void {
    this.items.set(itemId, emptyItem(this.fence(itemId)));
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
    const item = this.items.get(itemId) ?? emptyItem(0);
    this.items.set(itemId, item);
    return item;
  }
}

function emptyItem(fence: number): Item {
  return { deliveryIds: new Set(), orders: [], delivered: 0, stock: 0, fence };
}

function checkFence(item: Item, fencingToken = item.fence): void {
  if (fencingToken < item.fence) throw new StaleWriterError();
  item.fence = fencingToken;
}
