import { Body, Controller, Param, ParseIntPipe, Post } from '@nestjs/common';
import { DeliveryService } from './delivery.service.js';

@Controller('items/:itemId/deliveries')
export class DeliveryController {
  constructor(private readonly deliveries: DeliveryService) {}

  /** @returns whether this process has unloaded the delivery. */
  @Post()
  async deliver(
    @Param('itemId') itemId: string,
    @Body('id') id: string,
    @Body('amount', ParseIntPipe) amount: number,
  ): Promise<boolean> {
    return (await this.deliveries.unload({ id, itemId, amount })) !== undefined;
  }
}
