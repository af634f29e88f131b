import { Body, Controller, HttpCode, Post } from '@nestjs/common';
import type { ShopEvent } from './shop-event.js';
import { News } from './news.js';

/** Receives the events of the processes of the shop. */
@Controller('news')
export class NewsController {
  constructor(private readonly news: News) {}

  @Post()
  @HttpCode(204)
  report(@Body() event: ShopEvent): Promise<void> {
    return this.news.report(event);
  }
}
