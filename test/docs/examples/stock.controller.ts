import { Controller } from '@nestjs/common';
import { MessagePattern, Payload } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';

export abstract class Stock {
  abstract reserveIfAvailable(item: string): Promise<boolean>;
}

@Controller()
export class StockController {
  constructor(private readonly stock: Stock) {}

  @MessagePattern('reserve')
  @WithLock('item:{0.item}') // {0} is the payload
  async reserve(@Payload() order: { item: string }): Promise<boolean> {
    return this.stock.reserveIfAvailable(order.item);
  }
}
