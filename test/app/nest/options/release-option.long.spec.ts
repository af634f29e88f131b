import { afterEach, expect, it } from '@jest/globals';
import { Controller, Get, Param, type NestInterceptor } from '@nestjs/common';
import { WithLock, type RedisLockService, type WithLockOptions } from 'nestjs-redis-lock';
import { of, tap } from 'rxjs';
import { Checkpoint } from '../../../support/checkpoint.js';
import { startFaultProxy, type FaultProxy } from '../../../support/fault-proxy.js';
import { startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { WARM_UP } from '../../../support/timeouts.mjs';

type Options = Pick<WithLockOptions, 'release' | 'onLost'>;

function ordersWith(options: Options) {
  @Controller()
  class Orders {
    async plain(): Promise<unknown> {
      return this.raw();
    }

    @Get('raw/:id')
    @WithLock('order', options)
    async raw(): Promise<string> {
      return 'done';
    }

    @Get('piped/:id')
    @WithLock('order:{0}', options)
    async piped(@Param('id') _id: string): Promise<string> {
      return 'done';
    }

    @Get('observable/:id')
    @WithLock('order', options)
    observable() {
      return of('done');
    }

    @WithLock('order', options)
    async *rows(): AsyncGenerator<number> {
      yield 1;
    }
  }
  return Orders;
}

let proxy: FaultProxy;
let http: HttpApp;
let isAnswered: boolean;

afterEach(async () => expect(await http.takenKeys()).toEqual([]));

/** Resolves when all earlier commands have been answered. */
const answered = (): Promise<unknown> => http.locks.inspect('a');

/** Counts the Redis replies that a call waits for: 1 for the acquisition alone, or 2 with that of the release. */
async function repliesFor(call: () => Promise<unknown>): Promise<number> {
  const replies = new Checkpoint();
  proxy.holdReplies(replies);
  isAnswered = false;
  const work = call().then(() => (isAnswered = true));
  await replies.arrived();
  replies.letOne();
  await replies.arrived(2);
  const awaited = (isAnswered as boolean) ? 1 : 2;
  replies.open();
  await work;
  await answered();
  return awaited;
}

it.each<[string, Options, defaults: Options, replies: number]>([
  ['nothing', {}, {}, 2],
  ["'sent' at the call", { release: 'sent' }, {}, 1],
  ["'sent' for all locks", {}, { release: 'sent' }, 1],
  // The method can only return after Redis has confirmed that the lock was held to the end.
  ["'sent' and `onLost: 'reject'`", { release: 'sent', onLost: 'reject' }, { release: 'sent' }, 2],
])('with %s (options %j, defaults %j), calls wait for %i of two replies', async (_, options, defaults, replies) => {
  proxy = await startFaultProxy(Number(new URL(process.env.TEST_REDIS_URL ?? '').port));
  const noteAnswer: NestInterceptor = {
    intercept: (_context, next) => next.handle().pipe(tap({ complete: () => (isAnswered = true) })),
  };
  const Orders = ordersWith(options);
  http = await startHttpApp({
    lock: { connection: proxy.url, defaults: { ...WARM_UP, ...defaults } },
    controllers: [Orders],
    configure: (app) => app.useGlobalInterceptors(noteAnswer),
  });
  const locks: RedisLockService = http.locks;
  // Loads the scripts into the server.
  await locks.withLock('warm', () => undefined);
  await answered();
  const orders = http.app.get<InstanceType<typeof Orders>>(Orders);
  const requests = ['raw', 'piped', 'observable'].map((path) => () => fetch(`${http.url}/${path}/1`));
  const iterate = async (): Promise<void> => {
    for await (const _row of orders.rows());
  };
  for (const call of [...requests, () => orders.plain(), iterate]) expect(await repliesFor(call)).toBe(replies);
  // An explicit `release()` returns the outcome, so it always waits for the reply.
  const { onLost: _onLost, ...terms } = options;
  expect(await repliesFor(async () => (await locks.acquire('a', terms)).release())).toBe(2);
});
