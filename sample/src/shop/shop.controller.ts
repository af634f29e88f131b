import { Body, Controller, Get, Param, Post } from '@nestjs/common';
import { CurrentLock, WithLock, type Lock } from 'nestjs-redis-lock';
import { asBuyer, asId } from './input.pipes.js';
import { ShopService } from './shop.service.js';

@Controller('items/:id')
export class ShopController {
  constructor(private readonly shop: ShopService) {}

  @Get()
  async item(@Param('id', asId) id: string) {
    return { stock: await this.shop.stockOf(id) };
  }

  /** This route has no lock, so it oversells. It is only here for comparison. */
  @Post('orders')
  async order(@Param('id', asId) id: string, @Body('buyer', asBuyer) buyer: number) {
    await this.shop.sell(id, buyer);
  }

  /** One order of an item at a time, across all processes. `{0}` is the first argument, `id`. */
  @Post('orders/locked')
  @WithLock('item:{0}')
  async orderLocked(@Param('id', asId) id: string, @Body('buyer', asBuyer) buyer: number, @CurrentLock() lock: Lock) {
    await this.shop.sell(id, buyer, lock.fencingToken);
  }
}
