import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService, type LockOptions } from 'nestjs-redis-lock';
import { collectGarbage } from '../../../support/collect-garbage.js';
import { eventually } from '../../../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';

/** Long enough not to expire on a busy machine, because a lost lock is not reported as dropped. */
const TTL = 3_000;

const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 5));

@Module({ imports: [RedisLockModule.forRoot({ connection: 'memory:', shutdownGrace: 0 })] })
class AppModule {}

/**
 * An app that drops some of its `Lock` objects without releasing them. It prints the module's warnings about them,
 * Node's warnings, and whether it still holds the other locks.
 */
const warnings: string[] = [];
const logger = {
  log: () => undefined,
  error: console.error,
  warn: (line: string) => void (line.includes('never released') && warnings.push(line)),
};
const app = await NestFactory.createApplicationContext(AppModule, { logger });
const locks = app.get(RedisLockService);

async function forget(method: 'acquire' | 'tryAcquire', key: string, options?: LockOptions): Promise<unknown> {
  return (await locks[method](key, { ttl: TTL, ...options }))?.signal;
}

const ofNode: string[] = [];
process.on('warning', ({ message }) => ofNode.push(message));

const held = await locks.acquire('held', { ttl: TTL });
// A signal with a listener limit would warn of a leak from the eleventh listener on.
for (let count = 0; count < 20; count += 1) held.signal.addEventListener('abort', () => count);
await (await locks.acquire('released')).release();
await locks.withLock('with a function', () => undefined);
await forget('acquire', 'with an end', { maxHold: 60_000 });
await forget('acquire', 'not renewed', { renew: false });
await forget('acquire', 'acquired');
await pause();
await forget('tryAcquire', 'tried');
const reader = await locks.acquire('read', { ttl: TTL, shared: true });
await pause();
const signal = (await forget('acquire', 'read', { shared: true })) as AbortSignal;
await pause();
await forget('acquire', 'read by nobody else', { shared: true });
await pause();
await locks.withLock('shared with its caller', { ttl: TTL }, () =>
  forget('acquire', 'shared with its caller', { reentry: 'share' }),
);

await eventually(() => {
  collectGarbage();
  return warnings.length === 5;
}, HANG_TIMEOUT_MS);
// The dropped locks have to become free. If the module did not clean them up, it would renew them forever.
for (const key of ['acquired', 'tried', 'read by nobody else', 'shared with its caller'])
  await (await locks.acquire(key, { wait: HANG_TIMEOUT_MS })).release();
console.log(JSON.stringify({ warnings, ofNode, isHeld: held.isHeld && reader.isHeld, reason: String(signal.reason) }));
await app.close();
