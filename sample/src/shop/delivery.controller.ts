import { Body, Controller, Param, Post } from '@nestjs/common';
import { DeliveryService } from './delivery.service.js';
import { asAmount, asId } from './input.pipes.js';

@Controller('items/:itemId/deliveries')
export class DeliveryController {
  constructor(private readonly deliveries: DeliveryService) {}

  /** Responds with `false` if the item already has a delivery with this `id`. So a client can safely send it again. */
  @Post()
  deliver(
    @Param('itemId', asId) itemId: string,
    @Body('id', asId) id: string,
    @Body('amount', asAmount) amount: number,
  ) {
    return this.deliveries.unload(itemId, { id, amount });
  }
}
