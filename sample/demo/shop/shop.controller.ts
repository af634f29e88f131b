import { Body, Controller, Param, ParseIntPipe, Post } from '@nestjs/common';
import { CurrentLock, WithLock, type Lock } from 'nestjs-redis-lock';
import { ShopService } from './shop.service.js';

@Controller('items/:id')
export class ShopController {
  constructor(private readonly shop: ShopService) {}

  @Post('orders')
  async order(@Param('id') id: string, @Body('buyer', ParseIntPipe) buyer: number) {
    await this.shop.sell(id, buyer);
  }

  @Post('orders/locked')
  @WithLock('item:{0}')
  async orderLocked(@Param('id') id: string, @Body('buyer', ParseIntPipe) buyer: number, @CurrentLock() lock: Lock) {
    await this.shop.sell(id, buyer, lock.fencingToken);
  }
}
