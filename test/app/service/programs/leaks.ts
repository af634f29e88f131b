import { isDeepStrictEqual } from 'node:util';
import { NestFactory } from '@nestjs/core';
import { Redis } from 'ioredis';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { collectGarbage } from '../../../support/collect-garbage.js';
import { eventually } from '../../../support/eventually.js';

const KEYS = 60_000;
const AT_ONCE = 500;
const WAITERS = 10_000;
/** Heap growth per key up to this size is not a leak, because any entry kept for a key is larger. */
const SETTLED_BYTES = 16;

const url = process.env.REDIS_URL ?? '';
const client = new Redis(url);
const contexts = await Promise.all(
  [client, url].map((connection) =>
    NestFactory.createApplicationContext(
      { module: class RootModule {}, imports: [RedisLockModule.forRoot({ connection })] },
      { logger: false },
    ),
  ),
);
const [locks, others] = contexts.map((context) => context.get(RedisLockService)) as [
  RedisLockService,
  RedisLockService,
];

/** Takes distinct keys, once each. On every tenth key, both apps compete. */
async function takeKeys(from: number, count: number): Promise<void> {
  for (let start = from; start < from + count; start += AT_ONCE) {
    const keys = Array.from({ length: AT_ONCE }, (_, index) => `key:${start + index}`);
    const both = keys.flatMap((key, index) => [
      locks.withLock(key, () => undefined),
      ...(index % 10 === 0 ? [others.withLock(key, () => undefined)] : []),
    ]);
    await Promise.all(both);
  }
}

/** All `WAITERS` wait at the same time, and all give up. */
async function crowd(): Promise<void> {
  const lock = await others.acquire('crowd');
  const abort = new AbortController();
  const waiters = Array.from({ length: WAITERS }, () =>
    locks.acquire('crowd', { wait: Infinity, signal: abort.signal }).catch(() => undefined),
  );
  await new Promise((resolve) => setImmediate(resolve));
  abort.abort();
  await Promise.all(waiters);
  await lock.release();
}

/** Connections are counted by the server, because Node lists a socket only while a command is under way. */
async function footprint(): Promise<Record<string, unknown>> {
  const listeners = client.eventNames().map((event) => `${String(event)} ${client.listenerCount(event)}`);
  const connections = ((await client.client('LIST')) as string).trim().split('\n').length;
  return { listeners, connections };
}

function heapUsed(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

// Fill the bounded caches first, so that their growth does not count as a leak.
await takeKeys(0, KEYS / 2);
await crowd();
const before = await footprint();
const heapBefore = heapUsed();
await takeKeys(KEYS, KEYS);
await crowd();
const timers = process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length;
/** Waits for commands that a busy machine still has under way. Anything that remains after that is a leak. */
const settle = (isSettled: () => boolean | Promise<boolean>): Promise<unknown> =>
  eventually(isSettled).catch(() => undefined);
let after: unknown;
await settle(async () => isDeepStrictEqual((after = await footprint()), before));
let heapGrowth = 0;
await settle(() => (heapGrowth = heapUsed() - heapBefore) <= SETTLED_BYTES * KEYS);
const channels = (await client.pubsub('CHANNELS')) as string[];
const keysLeft = async (): Promise<string[]> => (await client.keys('*')).filter((key) => !key.endsWith('\x1ffence'));
// Redis may have granted a lock to a caller that has given up. Wait until the app has released it.
let left: unknown;
await settle(async () => isDeepStrictEqual((left = await keysLeft()), []));
console.log(JSON.stringify({ before, after, timers, bytesPerKey: heapGrowth / KEYS, channels: channels.length, left }));
await Promise.all(contexts.map((context) => context.close()));
client.disconnect();
