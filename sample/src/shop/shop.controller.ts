import { Body, Controller, Get, Param, ParseIntPipe, Post } from '@nestjs/common';
import { CurrentLock, WithLock, type Lock } from 'nestjs-redis-lock';
import { ShopService } from './shop.service.js';

@Controller('items/:id')
export class ShopController {
  constructor(private readonly shop: ShopService) {}

  @Get()
  async item(@Param('id') id: string) {
    return { stock: await this.shop.stockOf(id) };
  }

  /** This route has no lock, so it oversells. It is only here for comparison. */
  @Post('orders')
  async order(@Param('id') id: string, @Body('buyer', ParseIntPipe) buyer: number) {
    await this.shop.sell(id, buyer);
  }

  /** One order of an item at a time, across all processes. `{0}` is the first argument, `id`. */
  @Post('orders/locked')
  @WithLock('item:{0}')
  async orderLocked(@Param('id') id: string, @Body('buyer', ParseIntPipe) buyer: number, @CurrentLock() lock: Lock) {
    await this.shop.sell(id, buyer, lock.fencingToken);
  }
}
