import { Body, Controller, Get, HttpCode, Param, Post } from '@nestjs/common';
import { StaleWriterError } from '../../src/shop/stale-writer.error.js';
import type { Delivery } from '../../src/shop/stock-store.js';
import { Books, type Ledger, type Order } from './books.js';
import { News } from './news.js';

/** The stock, for the processes of the shop. */
@Controller('books/:itemId')
export class BooksController {
  constructor(
    private readonly books: Books,
    private readonly news: News,
  ) {}

  @Get()
  ledger(@Param('itemId') itemId: string): Ledger {
    return this.books.ledger(itemId);
  }

  @Post('read')
  @HttpCode(200)
  read(@Param('itemId') itemId: string, @Body('fencingToken') fencingToken?: number): number {
    return this.books.read(itemId, fencingToken);
  }

  @Post('write')
  @HttpCode(204)
  async write(
    @Param('itemId') itemId: string,
    @Body('stock') stock: number,
    @Body('order') order: Order,
  ): Promise<void> {
    try {
      this.books.write(itemId, stock, order);
    } catch (error) {
      if (error instanceof StaleWriterError)
        await this.news.report({ type: 'refused', order, fence: this.books.fence(itemId) });
      throw error;
    }
    await this.news.report({ type: 'books', ledger: this.books.ledger(itemId) });
  }

  @Post('restock')
  @HttpCode(200)
  async restock(
    @Param('itemId') itemId: string,
    @Body('delivery') delivery: Delivery,
    @Body('fencingToken') fencingToken: number,
  ): Promise<boolean> {
    const isAdded = this.books.add(itemId, delivery, fencingToken);
    if (isAdded) await this.news.report({ type: 'books', ledger: this.books.ledger(itemId) });
    return isAdded;
  }
}
