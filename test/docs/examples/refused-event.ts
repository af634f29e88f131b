import { Controller } from '@nestjs/common';
import { Ctx, EventPattern, Payload, RmqContext } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';

@Controller()
export class PaidOrders {
  readonly shipped: string[] = [];

  @EventPattern({ event: 'order.paid' })
  @WithLock('order:{data.id}', {
    wait: 0,
    onBusy: ({ execution }) => {
      const context = execution?.switchToRpc().getContext<RmqContext>();
      context?.getChannelRef().nack(context.getMessage()); // back into the queue
    },
  })
  async ship(@Payload() { id }: { id: string }, @Ctx() context: RmqContext) {
    this.shipped.push(id);
    context.getChannelRef().ack(context.getMessage());
  }
}
