// Handlers that lock the same key, but need different numbers of microtasks to reach the lock. The slowest come first.
import { applyDecorators, Controller, Scope, UseGuards, type CanActivate } from '@nestjs/common';
import { Ctx, EventPattern, GrpcMethod, MessagePattern, Payload } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { report, settings } from './protocol.js';
import { LockedProvider, work, type Order } from './work.js';

const { pattern } = settings;

/** Reports each delivery. For the first message, it blocks the process, so that the later ones arrive together. */
const reportArrival: CanActivate = {
  canActivate(execution) {
    const { route = '' } = execution.switchToRpc().getData<Order>();
    report('delivery', { text: route });
    if (route === '') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
    return true;
  },
};

const Reported = (decorator: MethodDecorator) => applyDecorators(decorator, UseGuards(reportArrival));

function burstWith(Pattern: (pattern: string) => MethodDecorator) {
  @Controller()
  class Burst {
    constructor(readonly provider: LockedProvider) {}

    @Reported(Pattern(`${pattern}-function`))
    @WithLock(({ args }) => `order:${(args[0] as Order).id}`)
    async byFunction(@Payload() order: Order, @Ctx() context: unknown) {
      return work(context, order);
    }

    @Reported(Pattern(`${pattern}-argument`))
    @WithLock('order:{0.id}')
    async byArgument(@Payload() order: Order, @Ctx() context: unknown) {
      return work(context, order);
    }

    @Reported(Pattern(`${pattern}-provider`))
    async byProvider(@Payload() order: Order, @Ctx() context: unknown) {
      return this.provider.pay(order, context);
    }

    @Reported(Pattern(`${pattern}-data`))
    @WithLock('order:{data.id}')
    async byData(@Payload() order: Order, @Ctx() context: unknown) {
      return work(context, order);
    }

    @Reported(Pattern(pattern))
    @WithLock('order:{data.id}')
    async handle(@Payload() order: Order, @Ctx() context: unknown) {
      return work(context, order);
    }
  }
  return Burst;
}

/** Defines an extra, unlocked handler for these events. One is registered before the locked handler, and one after. */
function siblings(...routes: string[]) {
  @Controller()
  class Siblings {
    @EventPattern(routes.map((route) => `${pattern}-${route}`))
    async unlocked() {}
  }
  return Siblings;
}

/** Reports the arrival of `Scoped`'s event. Nest calls this handler at once, but the request-scoped one only later. */
@Controller()
class BeforeScoped {
  @Reported(EventPattern(`${pattern}-scoped`) as MethodDecorator)
  async unlocked() {}
}

@Controller({ scope: Scope.REQUEST })
class Scoped {
  @EventPattern(`${pattern}-scoped`)
  @WithLock('order:{0.id}')
  async handle(@Payload() order: Order, @Ctx() context: unknown) {
    work(context, order);
  }
}

@Controller()
export class BurstOfGrpcCalls {
  @Reported(GrpcMethod('Orders', 'Stream'))
  @WithLock(({ args }) => `order:${(args[0] as Order).id}`)
  async byFunction(order: Order) {
    return { key: work(undefined, order) };
  }

  @Reported(GrpcMethod('Orders', 'Pay'))
  @WithLock('order:{data.id}')
  async handle(order: Order) {
    return { key: work(undefined, order) };
  }
}

export const BurstOfMessages = burstWith(MessagePattern);

export const BurstOfEvents = [
  siblings('data'),
  burstWith(EventPattern),
  siblings('argument', 'data'),
  BeforeScoped,
  Scoped,
];
