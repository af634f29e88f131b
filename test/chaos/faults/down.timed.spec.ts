import { expect, it } from '@jest/globals';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Lock } from 'nestjs-redis-lock';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { startFaultProxy, type FaultProxy } from '../../support/fault-proxy.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { warmUp } from '../../support/warm-up.js';
import { rejection } from '../../support/watch.js';

/** The callers' `wait`. It exceeds `TRY`, because a caller may finish its first attempt however short its `wait`. */
const WAIT = 1_400;
/** How much longer than `wait` a call may take. */
const TOLERANCE = 50;
/** The `commandTimeout`, which also limits a single attempt. */
const TRY = 1_000;
/** How long Redis is down. By then, each caller's backoff has reached its maximum, which is up to 1.75 s. */
const OUTAGE_MS = 4_000;
/** The longest allowed time between the first and the last caller getting its lock. It is enough for one attempt. */
const MAX_SPREAD_MS = 300;

let server: RedisServer;
let context: NestContext;

const start = async (connection: string): Promise<void> => {
  context = await startContext({ lock: { connection, keyPrefix: 'lock:', shutdownGrace: 0, commandTimeout: TRY } });
};

it.each<[string, (proxy: FaultProxy) => unknown]>([
  ['refuses connections', () => server.stop('SIGKILL')],
  ['does not reply', (proxy) => proxy.set('black-hole')],
  [
    'has never replied',
    async (proxy) => {
      await context.app.close();
      proxy.set('black-hole');
      await start(proxy.url);
    },
  ],
])('acquire() rejects within wait + 50 ms if Redis %s, and a first try within a second', async (_, disturb) => {
  server = await startRedis();
  const proxy = await startFaultProxy(server.port);
  await start(proxy.url);
  await warmUp(context.locks);
  await disturb(proxy);
  const measure = async (limit: number, call: Promise<Lock>): Promise<{ code: unknown; isLate: boolean }> => {
    const begin = performance.now();
    const { code } = await rejection(call);
    return { code, isLate: performance.now() - begin > limit + TOLERANCE };
  };
  const calls = await Promise.all([
    measure(WAIT, context.locks.acquire('a', { wait: WAIT })),
    // The first try for several keys takes two commands.
    measure(2 * TRY, context.locks.acquire(['b', 'c'], { wait: WAIT })),
    measure(TRY, context.locks.acquire('d', { wait: 0 })),
    measure(TRY, context.locks.acquire('e', { wait: 400 })),
  ]);
  expect(calls).toEqual(calls.map(() => ({ code: 'LOCK_BACKEND', isLate: false })));
});

it('an app that started without Redis gives all waiting callers their free locks as soon as it reaches Redis', async () => {
  const port = await freePort();
  await start(`redis://127.0.0.1:${port}`);
  const terms = { wait: HANG_TIMEOUT_MS, backendWait: HANG_TIMEOUT_MS };
  const calls = Array.from({ length: 50 }, (_, index) =>
    context.locks.withLock(`a-${index}`, terms, () => performance.now()),
  );
  await sleep(OUTAGE_MS);
  server = await startRedis({ port });
  const times = await Promise.all(calls);
  const first = Math.min(...times);
  expect(Math.max(...times) - first).toBeLessThan(MAX_SPREAD_MS);
});
