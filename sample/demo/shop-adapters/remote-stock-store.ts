import { HttpException, Injectable } from '@nestjs/common';
import { StaleWriterError } from '../../src/shop/stale-writer.error.js';
import type { Delivery, StockStore } from '../../src/shop/stock-store.js';
import { currentBuyer } from './current-buyer.js';
import { SHOP_NAME } from './shop-name.js';
import { ControlClient } from './control-client.js';

/** Keeps the stock in the control server. As in a database, the stock survives the death of a shop or of Redis. */
@Injectable()
export class RemoteStockStore implements Pick<StockStore, 'read' | 'write' | 'add'> {
  constructor(private readonly control: ControlClient) {}

  async read(itemId: string, fencingToken?: number): Promise<number> {
    return Number(await this.request(itemId, 'read', { fencingToken }));
  }

  async write(itemId: string, stock: number, fencingToken?: number): Promise<void> {
    const order = { buyer: currentBuyer.getStore(), shop: SHOP_NAME, fencingToken };
    await this.request(itemId, 'write', { stock, order });
  }

  async add(itemId: string, delivery: Delivery, fencingToken: number): Promise<boolean> {
    return (await this.request(itemId, 'restock', { delivery, fencingToken })) === true;
  }

  private async request(itemId: string, action: string, body: object): Promise<unknown> {
    try {
      return await this.control.post(`inventory/${encodeURIComponent(itemId)}/${action}`, body);
    } catch (error) {
      throw error instanceof HttpException && error.getStatus() === 412 ? new StaleWriterError() : error;
    }
  }
}
