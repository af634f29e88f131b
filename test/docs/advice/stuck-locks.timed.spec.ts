// Follows docs/troubleshooting.md from each incident to its remedy, with the CLI and a real Redis.
import { beforeEach, describe, expect, it } from '@jest/globals';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LockOptions, RedisLockService } from 'nestjs-redis-lock';
import type { LockView } from '../../../lib/ops/cli/lock-view.js';
import { run, runJson } from '../../app/cli/run-command.js';
import { collectGarbage } from '../../support/collect-garbage.js';
import { deferred } from '../../support/deferred.js';
import { eventually } from '../../support/eventually.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';
import { untilWaiting } from '../../support/until-waiting.js';

const KEY = 'order:42';
const TTL_MS = 6_000;

let holder: NestContext;
let caller: RedisLockService;
let env: object;

beforeEach(async () => {
  const { url } = await startRedis();
  const lock = { connection: url, keyPrefix: 'lock:', shutdownGrace: 0, defaults: { ttl: TTL_MS } };
  env = { REDIS_URL: url };
  caller = (await startContext({ lock })).locks;
  // Start the holder last. Nest has one logger per process, so the last app receives all log lines.
  holder = await startContext({ lock });
});

const hang = (): Promise<void> => new Promise(() => {});
const nextCall = (options: LockOptions = {}) => caller.withLock(KEY, { wait: '20s', ...options }, () => 'served');

async function hangUnderLock(options: LockOptions = {}): Promise<void> {
  const started = deferred();
  void holder.locks.withLock(KEY, options, () => (started.resolve(), hang())).catch(() => undefined);
  await started.promise;
}

/** Diagnoses the lock as docs/troubleshooting.md says: runs `inspect` twice, a third of the `ttl` apart. */
async function diagnose(): Promise<'renewed' | 'counts down'> {
  const leaseEnd = async (): Promise<number> => {
    // The table has whole seconds, which is too coarse for this short `ttl`.
    const { lock } = (await runJson(['inspect', KEY], env)) as { lock: LockView };
    expect(lock.holders[0]?.pid).toBe(process.pid);
    return Date.now() + Number(lock.ttlMs);
  };
  const first = await leaseEnd();
  await sleep(TTL_MS / 3);
  return (await leaseEnd()) - first > 1_200 ? 'renewed' : 'counts down';
}

describe.each<[string, LockOptions, () => Promise<unknown>]>([
  ['work that hangs', {}, () => hangUnderLock()],
  ['an acquire() without a release()', {}, () => holder.locks.acquire(KEY)],
  ['leaked permits', { permits: 2 }, () => Promise.all([1, 2].map(() => holder.locks.acquire(KEY, { permits: 2 })))],
])('after %s', (_, options, begin) => {
  it('the lease is renewed, and stopping the process frees the key', async () => {
    const kept = await begin();
    expect(await diagnose()).toBe('renewed');

    await holder.app.close();
    expect([await nextCall(options), kept]).toEqual(['served', kept]);
  });

  it('the release command frees the key', async () => {
    await begin();
    expect((await run(['release', KEY, '--yes'], env)).code).toBe(0);
    expect(await nextCall({ ...options, wait: 0 })).toBe('served');
  });
});

it('maxHold ends the next hang', async () => {
  await hangUnderLock({ maxHold: 500, ttl: 1_500 });
  expect(await nextCall()).toBe('served');
});

it('the lease of a ticket counts down, and its worker frees the key', async () => {
  const ticket = await holder.locks.withLock(KEY, (lock) => lock.handOff(50_000));
  expect(await diagnose()).toBe('counts down');

  await holder.locks.withLock(KEY, { ticket }, () => undefined);
  expect(await nextCall()).toBe('served');
});

it('the lease of a dropped Lock counts down, the log says so, and the key expires', async () => {
  await holder.locks.acquire(KEY, { ttl: 1.5 * TTL_MS }).then(() => undefined);
  await eventually(() => {
    collectGarbage();
    return holder.log.at('warn').some((line) => line.includes(KEY));
  });

  expect(await diagnose()).toBe('counts down');
  expect(await nextCall()).toBe('served');
});

it('list shows both keys of calls that lock in opposite orders, and one call for both keys serves them', async () => {
  const [one, other] = [await holder.locks.acquire('a'), await caller.acquire('b')];
  const blocked = [holder.locks.tryAcquire('b', { wait: '3s' }), caller.tryAcquire('a', { wait: '3s' })];
  await untilWaiting(caller, 'a');
  expect(await runJson(['list'], env)).toMatchObject({ locks: [{ key: 'a' }, { key: 'b' }] });
  expect(await Promise.all(blocked)).toEqual([null, null]);
  await Promise.all([one.release(), other.release()]);

  const calls = [
    holder.locks.withLock(['a', 'b'], () => sleep(50, 1)),
    caller.withLock(['b', 'a'], () => sleep(50, 2)),
  ];
  expect(await Promise.all(calls)).toEqual([1, 2]);
});
