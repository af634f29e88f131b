// Under oRPC, a handler only returns a procedure. The interceptor of `@Implement()` runs that procedure afterwards.
import { EventEmitter, once } from 'node:events';
import { Controller, Get, Param, Post } from '@nestjs/common';
import { oc, type } from '@orpc/contract';
import { Implement } from '@orpc/nest';
import { openapi } from '@orpc/openapi';
import { implement } from '@orpc/server';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';

/** Records the calls for one order, and keeps them running until the test lets them finish. */
class Calls {
  readonly seen = { started: 0, disconnected: 0, overlapped: false };
  readonly #events = new EventEmitter();
  readonly #mayFinish = once(this.#events, 'finish');
  #running = 0;

  async run(signal?: AbortSignal) {
    signal?.addEventListener('abort', () => (this.seen.disconnected += 1));
    this.seen.started += 1;
    this.seen.overlapped ||= this.#running > 0;

    this.#running += 1;
    await this.#mayFinish;
    this.#running -= 1;
    return 'done';
  }

  finish() {
    this.#events.emit('finish');
  }
}

const callsByOrder = new Map<string, Calls>();

function callsOf(id: string): Calls {
  const calls = callsByOrder.get(id) ?? new Calls();
  callsByOrder.set(id, calls);
  return calls;
}

const route = (path: string) =>
  oc.meta(openapi({ method: 'POST', path: `/${path}/{id}` })).input(type<{ id: string }>());
const routes = (path: string) => ({ pay: route(`${path}/pay`), refunds: { create: route(`${path}/refund`) } });

const procedure = (contract: ReturnType<typeof route>) =>
  implement(contract).handler(({ input, signal }) => callsOf(input.id).run(signal));
const router = ({ pay, refunds }: ReturnType<typeof routes>) => ({
  pay: procedure(pay),
  refunds: { create: procedure(refunds.create) },
});

const CONTRACT = {
  above: route('above/pay'),
  below: route('below/pay'),
  routerAbove: routes('above/router'),
  routerBelow: routes('below/router'),
};

@Controller()
export class ProcedureController {
  constructor(private readonly locks: RedisLockService) {}

  @WithLock('order:{params.id}')
  @Implement(CONTRACT.above)
  async above() {
    return procedure(CONTRACT.above);
  }

  @Implement(CONTRACT.below)
  @WithLock('order:{params.id}')
  async below() {
    return procedure(CONTRACT.below);
  }

  @WithLock('order:{params.id}')
  @Implement(CONTRACT.routerAbove)
  async routerAbove() {
    return router(CONTRACT.routerAbove);
  }

  @Implement(CONTRACT.routerBelow)
  @WithLock('order:{params.id}')
  async routerBelow() {
    return router(CONTRACT.routerBelow);
  }

  @Get('calls/:id')
  async calls(@Param('id') id: string) {
    const lock = await this.locks.inspect(`order:${id}`);
    return { ...callsOf(id).seen, waiting: lock?.waiting ?? 0 };
  }

  @Post('calls/:id/finish')
  finish(@Param('id') id: string) {
    callsOf(id).finish();
  }
}
