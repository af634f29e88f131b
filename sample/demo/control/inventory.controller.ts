import { Body, Controller, Get, HttpCode, Param, Post } from '@nestjs/common';
import { StaleWriterError } from '../../src/shop/stale-writer.error.js';
import type { Delivery } from '../../src/shop/stock-store.js';
import { Inventory, type Ledger, type Order } from './inventory.js';
import { EventFeed } from './event-feed.js';

/** Lets the shop processes read and write the stock. */
@Controller('inventory/:itemId')
export class InventoryController {
  constructor(
    private readonly inventory: Inventory,
    private readonly feed: EventFeed,
  ) {}

  @Get()
  ledger(@Param('itemId') itemId: string): Ledger {
    return this.inventory.ledger(itemId);
  }

  @Post('read')
  @HttpCode(200)
  read(@Param('itemId') itemId: string, @Body('fencingToken') fencingToken?: number): number {
    return this.inventory.read(itemId, fencingToken);
  }

  @Post('write')
  @HttpCode(204)
  async write(
    @Param('itemId') itemId: string,
    @Body('stock') stock: number,
    @Body('order') order: Order,
  ): Promise<void> {
    try {
      this.inventory.write(itemId, stock, order);
    } catch (error) {
      if (error instanceof StaleWriterError)
        await this.feed.report({ type: 'refused', order, fence: this.inventory.fence(itemId) });
      throw error;
    }
    await this.feed.report({ type: 'ledger', ledger: this.inventory.ledger(itemId) });
  }

  @Post('restock')
  @HttpCode(200)
  async restock(
    @Param('itemId') itemId: string,
    @Body('delivery') delivery: Delivery,
    @Body('fencingToken') fencingToken: number,
  ): Promise<boolean> {
    const isAdded = this.inventory.add(itemId, delivery, fencingToken);
    if (isAdded) await this.feed.report({ type: 'ledger', ledger: this.inventory.ledger(itemId) });
    return isAdded;
  }
}
