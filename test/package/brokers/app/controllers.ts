// An app has one of these controllers, or one list of them. The method under test is always called `handle`.
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { applyDecorators, Controller, Scope, UseFilters, UseGuards, UseInterceptors } from '@nestjs/common';
import type { CanActivate, NestInterceptor } from '@nestjs/common';
import { Ctx, EventPattern, GrpcMethod, MessagePattern, Payload, RmqContext } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { EMPTY } from 'rxjs';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import * as filters from './filters.js';
import { report, settings } from './protocol.js';
import { acknowledge, LockedProvider, work, type Order } from './work.js';

export * from './bursts.js';

const { pattern, filter, sibling, delay, wait } = settings;

/** The module's `defaults` do not limit a listener, so a case that needs a refusal sets the limits here. */
const LIMITS = wait < HANG_TIMEOUT_MS ? { wait } : {};

const reportDelivery: CanActivate = {
  canActivate(execution) {
    const context = execution.switchToRpc().getContext<unknown>();
    if (context instanceof RmqContext) context.getChannelRef().once('close', () => report('channel closed'));
    report('delivery');
    return delay === 'a slow guard' ? sleep(100, true) : true;
  },
};

const acknowledgeFirst: NestInterceptor = {
  intercept(execution, next) {
    acknowledge(execution.switchToRpc().getContext());
    return next.handle();
  },
};

const UnderTest = () => applyDecorators(UseGuards(reportDelivery), ...(filter ? [UseFilters(filters[filter])] : []));

@Controller()
export class Events {
  @EventPattern(pattern)
  @UnderTest()
  @WithLock('order:{data.id}', LIMITS)
  async handle(@Payload() _order: Order, @Ctx() context: unknown) {
    work(context);
  }
}

@Controller()
export class Messages {
  @MessagePattern(pattern)
  @UnderTest()
  @WithLock('order:{data.id}')
  async handle(@Payload() _order: Order, @Ctx() context: unknown) {
    return work(context);
  }
}

/** Holds its lock until well into a shutdown. */
@Controller()
export class SlowMessages {
  @MessagePattern(pattern)
  @UnderTest()
  @WithLock('order:{data.id}')
  async handle(@Payload() _order: Order, @Ctx() context: unknown) {
    report('run');
    await once(process, 'SIGTERM');
    await sleep(500);
    acknowledge(context);
    return 'result';
  }
}

@Controller()
export class GrpcCalls {
  @GrpcMethod('Orders', 'Pay')
  @UnderTest()
  @WithLock('order:{data.id}')
  async handle(_order: Order) {
    return { key: work() };
  }
}

@Controller()
export class EventsToProvider {
  constructor(private readonly provider: LockedProvider) {}

  @EventPattern(pattern)
  @UnderTest()
  async handle(@Payload() order: Order, @Ctx() context: unknown) {
    await this.provider.pay(order, context);
  }
}

@Controller()
export class MessagesToProvider {
  constructor(private readonly provider: LockedProvider) {}

  @MessagePattern(pattern)
  @UnderTest()
  async handle(@Payload() order: Order, @Ctx() context: unknown) {
    return this.provider.pay(order, context);
  }
}

@Controller()
@UseInterceptors(acknowledgeFirst)
export class AcknowledgedEvents {
  @EventPattern(pattern)
  @UnderTest()
  @WithLock('order:{data.id}', LIMITS)
  async handle(@Payload() _order: Order) {
    work();
  }
}

@Controller({ scope: delay === 'request scope' ? Scope.REQUEST : Scope.DEFAULT })
export class Siblings {
  @EventPattern(pattern)
  unlocked(@Payload() _order: Order) {
    if (sibling === 'fails') throw new Error('The sibling has failed.');
    return EMPTY;
  }

  @EventPattern(pattern)
  @UnderTest()
  @WithLock('order:{data.id}', LIMITS)
  async handle(@Payload() _order: Order) {
    work();
  }
}
