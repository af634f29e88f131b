import { Body, Controller, Get, HttpCode, Param, Post } from '@nestjs/common';
import type { Ledger, Order } from '../../src/shop/item.interface.js';
import { StockStore } from '../../src/shop/stock-store.js';
import { StaleWriterError } from '../../src/shop/stale-writer.error.js';
import { News } from './news.js';

/** The stock, for the processes of the shop. */
@Controller('books/:itemId')
export class BooksController {
  constructor(
    private readonly books: StockStore,
    private readonly news: News,
  ) {}

  @Get()
  ledger(@Param('itemId') itemId: string): Ledger {
    return this.books.ledger(itemId);
  }

  @Post('read')
  @HttpCode(200)
  read(@Param('itemId') itemId: string, @Body('fencingToken') fencingToken?: number): Promise<number> {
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
      await this.books.write(itemId, stock, order);
    } catch (error) {
      if (error instanceof StaleWriterError)
        await this.news.report({ type: 'refused', order, fence: this.books.fence(itemId) });
      throw error;
    }
    await this.news.report({ type: 'books', ledger: this.books.ledger(itemId) });
  }

  @Post('restock')
  @HttpCode(204)
  async restock(@Param('itemId') itemId: string, @Body('amount') amount: number): Promise<void> {
    await this.books.restock(itemId, amount);
    await this.news.report({ type: 'books', ledger: this.books.ledger(itemId) });
  }
}
