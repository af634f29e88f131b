import { HttpException, Injectable } from '@nestjs/common';
import { StaleWriterError } from '../../src/shop/stale-writer.error.js';
import type { Delivery, StockStore } from '../../src/shop/stock-store.js';
import { currentBuyer } from './current-buyer.js';
import { SHOP_NAME } from './shop-name.js';
import { StageLink } from './stage-link.js';

/** The stock is in the process of the page. Like a database, it survives the death of a shop or of Redis. */
@Injectable()
export class RemoteStockStore implements Pick<StockStore, 'read' | 'write' | 'add'> {
  constructor(private readonly stage: StageLink) {}

  async read(itemId: string, fencingToken?: number): Promise<number> {
    return Number(await this.ask(itemId, 'read', { fencingToken }));
  }

  async write(itemId: string, stock: number, fencingToken?: number): Promise<void> {
    const order = { buyer: currentBuyer.getStore(), shop: SHOP_NAME, fencingToken };
    await this.ask(itemId, 'write', { stock, order });
  }

  async add(itemId: string, delivery: Delivery, fencingToken: number): Promise<boolean> {
    return (await this.ask(itemId, 'restock', { delivery, fencingToken })) === true;
  }

  private async ask(itemId: string, what: string, body: object): Promise<unknown> {
    try {
      return await this.stage.post(`books/${encodeURIComponent(itemId)}/${what}`, body);
    } catch (error) {
      throw error instanceof HttpException && error.getStatus() === 412 ? new StaleWriterError() : error;
    }
  }
}
