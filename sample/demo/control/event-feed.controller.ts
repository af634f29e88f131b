import { Body, Controller, HttpCode, Post } from '@nestjs/common';
import type { ShopEvent } from './shop-event.js';
import { EventFeed } from './event-feed.js';

/** Receives events from the shop processes. */
@Controller('feed')
export class EventFeedController {
  constructor(private readonly feed: EventFeed) {}

  @Post()
  @HttpCode(204)
  report(@Body() event: ShopEvent): Promise<void> {
    return this.feed.report(event);
  }
}
