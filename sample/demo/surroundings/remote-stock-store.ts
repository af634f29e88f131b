import { HttpException, Injectable } from '@nestjs/common';
import type { Order } from '../../src/shop/item.interface.js';
import { StaleWriterError } from '../../src/shop/stale-writer.error.js';
import type { StockStore } from '../../src/shop/stock-store.js';
import { StageLink } from './stage-link.js';

/** The stock is in the process of the page. Like a database, it survives the death of a shop or of Redis. */
@Injectable()
export class RemoteStockStore implements Pick<StockStore, 'read' | 'write' | 'restock'> {
  constructor(private readonly stage: StageLink) {}

  async read(itemId: string, fencingToken?: number): Promise<number> {
    return Number(await this.ask(itemId, 'read', { fencingToken }));
  }

  async write(itemId: string, stock: number, order: Order): Promise<void> {
    await this.ask(itemId, 'write', { stock, order });
  }

  async restock(itemId: string, amount: number): Promise<void> {
    await this.ask(itemId, 'restock', { amount });
  }

  private async ask(itemId: string, what: string, body: object): Promise<unknown> {
    try {
      return await this.stage.post(`books/${encodeURIComponent(itemId)}/${what}`, body);
    } catch (error) {
      throw error instanceof HttpException && error.getStatus() === 412 ? new StaleWriterError() : error;
    }
  }
}
