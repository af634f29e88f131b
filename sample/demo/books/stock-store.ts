import { PreconditionFailedException } from '@nestjs/common';
import type { Order } from './item.interface.js';

/**
 * The stock of the shop, shared by all of its processes.
 *
 * Callers with a fencing token are refused if a caller with a greater one has read or written the item before.
 */
export abstract class StockStore {
  /**
   * Returns the number of items in stock.
   *
   * @throws {StaleWriterError} when a caller with a greater fencing token was first.
   */
  abstract read(itemId: string, fencingToken?: number): Promise<number>;

  /**
   * Writes the new stock, and the order that changed it.
   *
   * @throws {StaleWriterError} when a caller with a greater fencing token was first.
   */
  abstract write(itemId: string, stock: number, order: Order): Promise<void>;

  /** Starts from scratch with `amount` items and no orders. */
  abstract restock(itemId: string, amount: number): Promise<void>;
}

/** The writer has lost its lock, and a later holder was here first. */
export class StaleWriterError extends PreconditionFailedException {
  override readonly name = 'StaleWriterError';

  constructor() {
    super('Too late: a later holder of the lock was here before.');
  }
}
