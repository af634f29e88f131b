import { Body, Controller, HttpCode, Post, ServiceUnavailableException, UseGuards } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';
import { OrderEvents } from './order-events.js';
import type { OrderEvent } from './orders.js';
import { SignatureGuard } from './signature.guard.js';

@Controller('webhooks')
export class WebhookController {
  constructor(private readonly events: OrderEvents) {}

  @Post('orders')
  @HttpCode(200)
  @UseGuards(SignatureGuard) // runs before the lock is acquired
  @WithLock('order:{0.orderId}', {
    wait: '2s', // together with the work, this has to stay below the sender's timeout
    // Never 'skip', here or for onBackendError: the sender would get a 200, and would not retry.
    onBusy: () => {
      throw new ServiceUnavailableException('Send this event again later.');
    },
  })
  async receive(@Body() event: OrderEvent): Promise<void> {
    await this.events.handleOnce(event); // a duplicate gets a 200 too
  }
}
