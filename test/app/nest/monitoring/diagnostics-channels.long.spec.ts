import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Controller, Get, Injectable, Param, ParseIntPipe } from '@nestjs/common';
import { getRedisLockToken, RedisLockModule, RedisLockService, WithLock, type LockOptions } from 'nestjs-redis-lock';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { grant, LEAST_ACL, urlFor } from '../../../support/least-acl.js';
import { Listening } from '../../../support/listen.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';
import { runProgram } from '../../../support/run-program.js';
import { uniqueKey } from '../../../support/unique-key.js';
import { untilWaiting } from '../../../support/until-waiting.js';
import { rejection } from '../../../support/watch.js';

@Injectable()
class Jobs {
  @WithLock('job', { wait: 0, onBusy: 'skip' })
  async skipped(): Promise<void> {}

  @WithLock(['report', 'job', 'report'], { label: 'both', wait: 0, onBusy: 'skip' })
  async skippedWithTwoKeys(): Promise<void> {}

  @WithLock('job', { wait: 0, backendWait: 0, onBackendError: 'skip' })
  async withoutRedis(): Promise<void> {}

  @WithLock(['report', 'job'], { label: 'job', wait: 0, backendWait: 0, onBackendError: 'run' })
  async unprotected(): Promise<void> {}
}

@Controller('orders/:id')
class OrderController {
  constructor(private readonly locks: RedisLockService) {}

  @Get('template')
  @WithLock('order:{params.id}', { metadata: ({ params }) => `raw ${params.id}` })
  async template(): Promise<object> {
    return this.#look();
  }

  @Get('function')
  @WithLock(({ params }) => `order:${params.id}`, { metadata: ({ args: [id] }) => `${typeof id} ${id}` })
  async byFunction(@Param('id', ParseIntPipe) _id: number): Promise<object> {
    return this.#look();
  }

  @Get('label')
  @WithLock('order:{params.id}', { label: 'payment', metadata: ({ query }) => query.text })
  async labelled(): Promise<object> {
    return this.#look();
  }

  @Get('wrong')
  @WithLock('order:{params.id}', { metadata: () => ({ id: 7 }) as never })
  async wrong(): Promise<void> {}

  async #look(): Promise<object> {
    return { metadata: (await this.locks.inspect('order:7'))?.metadata };
  }
}

const KINDS: readonly [string, LockOptions, holders: number][] = [
  ['plain', {}, 1],
  ['permits', { permits: 3 }, 3],
  ['shared', { shared: true }, 3],
];

let events: Listening;

beforeEach(() => {
  events = new Listening();
});

describe('diagnostics channels', () => {
  let http: HttpApp;

  beforeAll(async () => {
    http = await startHttpApp({ controllers: [OrderController], providers: [Jobs] });
  });

  const get = async (path: string): Promise<unknown> => (await fetch(`${http.url}/orders/7/${path}`)).json();

  it('report a lock from the request to the release, by its label', async () => {
    const lock = await http.locks.acquire(['b', 'a'], { label: 'order' });
    await lock.release();
    const about = { service: undefined, label: 'order', keys: ['a', 'b'] };
    const { fencingToken, waitedMs } = lock;
    const held = { ...about, fencingToken, waitedMs, handOver: 'asked' };
    expect(events.heard).toEqual([
      { on: 'acquire start', message: { ...about, result: lock } },
      { on: 'acquire end', message: { ...about, result: lock } },
      { on: 'held', message: held },
      { on: 'acquire asyncStart', message: { ...about, result: lock } },
      { on: 'acquire asyncEnd', message: { ...about, result: lock } },
      { on: 'released', message: { ...held, heldMs: expect.any(Number) } },
    ]);
  });

  it.each([
    ['template', 'order:{params.id}', 'raw 7'],
    ['function', 'OrderController.byFunction', 'number 7'],
    [`label?text=a%09b${'c'.repeat(300)}&text=d`, 'payment', `a b${'c'.repeat(253)}`],
  ])('have the label of a method, and operators see its metadata: %s', async (path, label, metadata) => {
    expect(await get(path)).toEqual({ metadata });
    expect(events.on('held')).toMatchObject([{ label, keys: ['order:7'] }]);
  });

  it('have no lock if its metadata is not a string, and the error names the method', async () => {
    expect(await get('wrong')).toMatchObject({ code: 'LOCK_OPTIONS' });
    expect(http.log.at('error')).toEqual([
      expect.stringMatching(/"metadata" is .*@WithLock\(\) on OrderController\.wrong/u),
    ]);
    expect(events.on('held')).toEqual([]);
  });

  it('report how a caller got the lock, and that it went to another process first', async () => {
    const lock = { keyPrefix: `${uniqueKey('app')}:`, quantum: { handOvers: 0 } };
    const [one, two] = [await startContext({ lock }), await startContext({ lock })];
    const first = await one.locks.acquire('a');
    const elsewhere = two.locks.acquire('a', { label: 'elsewhere', wait: Infinity });
    await eventually(async () => (await one.locks.inspect('a'))?.waitingProcesses === 1);
    const neighbour = one.locks.acquire('a', { label: 'neighbour' });
    await untilWaiting(one.locks, 'a');
    await first.release();
    await (await elsewhere).release();
    await (await neighbour).release();
    expect(events.on('relayed')).toEqual([{ service: undefined, label: 'neighbour', keys: ['a'] }]);
    expect(events.on('held').map(({ label }) => label as string)).toEqual([undefined, 'elsewhere', 'neighbour']);
  });

  it('report a taken lock, and the methods that are skipped because of it', async () => {
    const free = await http.takeAsStranger('job');
    await http.app.get(Jobs).skipped();
    await free();
    const about = { service: undefined, label: 'job', keys: ['job'] };
    expect(events.on('busy')).toEqual([
      { ...about, waitedMs: expect.any(Number), error: expect.objectContaining({ code: 'LOCK_NOT_ACQUIRED' }) },
    ]);
    expect(events.on('skipped')).toEqual([{ ...about, target: 'Jobs.skipped', reason: 'busy' }]);
  });

  it('report all keys of a method that is skipped, although only one is taken', async () => {
    const free = await http.takeAsStranger('job');
    await http.app.get(Jobs).skippedWithTwoKeys();
    await free();
    expect(events.on('skipped')).toMatchObject([{ label: 'both', keys: ['job', 'report'] }]);
  });

  it('report refused callers, with the reason and the service', async () => {
    const imports = [RedisLockModule.forRoot({ name: 'stock', connection: 'memory:', maxWaiters: 0 })];
    const { app } = await startContext({ imports });
    const locks = app.get<RedisLockService>(getRedisLockToken('stock'));
    await locks.withLock('a', async () => {
      await rejection(locks.acquire('a'));
      await rejection(locks.acquire('a', { reentry: 'wait' }));
      await rejection(locks.acquire('a', { reentry: 'wait', signal: AbortSignal.abort(new Error('enough')) }));
    });
    await app.close();
    await rejection(locks.acquire('a'));
    expect(events.on('refused').map(({ reason, service }) => [reason, service] as unknown)).toEqual(
      ['reentry', 'queueFull', 'aborted', 'closed'].map((reason) => [reason, 'stock']),
    );
  });

  it.each(KINDS)('report each holder once when it gets and when it loses its lock: %s', async (_, options, count) => {
    const held = await Promise.all(Array.from({ length: count }, () => http.locks.acquire('a', options)));
    await http.locks.forceRelease('a');
    await Promise.all(held.map((lock) => lock.release()));
    const tokens = held.map(({ fencingToken }) => fencingToken).sort();
    for (const channel of ['held', 'lost'])
      expect(
        events
          .on(channel)
          .map(({ fencingToken }) => fencingToken as number)
          .sort(),
      ).toEqual(tokens);
    expect(events.on('lost')[0]).toMatchObject({ keys: ['a'], reason: 'forced', heldMs: expect.any(Number) });
    expect(events.on('released')).toEqual([]);
  });

  it('log a listener that fails once per channel, without harm to locks and process', async () => {
    const program = runProgram('app/nest/programs/failing-listeners.ts');
    await program.printed(/end$/mu);
    expect(program.output()).toContain('held busy null released end');
    const lines = program.output().match(/A listener on channel \S+ failed: the listener is broken/gu);
    expect(new Set(lines).size).toBe(lines?.length);
    expect(lines).toContain('A listener on channel nestjs-redis-lock:held failed: the listener is broken');
    expect(await program.exited).toEqual({ code: 0, signal: null });
  });
});

describe('diagnostics channels, when Redis fails', () => {
  let redis: RedisServer;
  let context: NestContext;

  beforeEach(async () => {
    redis = await startRedis();
  });

  it('report when Redis is down and up again, as the log does, and the methods that got no lock meanwhile', async () => {
    const { port, url: connection } = redis;
    context = await startContext({ lock: { connection }, providers: [Jobs] });
    const jobs = context.app.get(Jobs);
    await jobs.skipped();
    await redis.stop('SIGKILL');
    await eventually(() => events.on('backend-down').length > 0);
    await jobs.withoutRedis();
    await jobs.unprotected();
    redis = await startRedis({ port });
    await eventually(() => events.on('backend-up').length > 0);
    const lines = context.log.at('warn', 'log').filter((line) => line.includes('connection to Redis'));
    expect(lines).toEqual([expect.stringContaining('failed'), expect.stringContaining('is back')]);
    const about = { service: undefined, label: 'job', keys: ['job'] };
    expect(events.on('backend-down')).toEqual([{ service: undefined, server: undefined, error: expect.any(Error) }]);
    expect(events.on('skipped')).toEqual([{ ...about, target: 'Jobs.withoutRedis', reason: 'backend' }]);
    const error = expect.objectContaining({ code: 'LOCK_BACKEND' });
    expect(events.on('unprotected')).toEqual([
      { ...about, keys: ['job', 'report'], target: 'Jobs.unprotected', error },
    ]);
  });

  it('report that the server refuses wake-ups', async () => {
    await grant(redis, [...LEAST_ACL.server.filter((rule) => rule !== '+subscribe'), '+info']);
    context = await startContext({ lock: { connection: urlFor(redis), keyPrefix: 'lock:' } });
    await redis.command('SET', 'lock:a', 'a stranger');
    const acquired = context.locks.acquire('a', { wait: Infinity });
    await eventually(() => events.on('wake-ups-refused').length > 0);
    await redis.command('DEL', 'lock:a');
    await (await acquired).release();
  });
});

it('a lock says how long its caller waited, and when it was acquired', async () => {
  const { locks } = await startContext({});
  const first = await locks.acquire('a');
  const asked = performance.now();
  const second = locks.acquire('a', { reentry: 'wait' });
  const waits = performance.now();
  await eventually(() => performance.now() - waits > 50);
  await first.release();
  const lock = await second;
  expect(lock.waitedMs).toBeGreaterThanOrEqual(50);
  expect(lock.waitedMs).toBeLessThanOrEqual(Math.ceil(performance.now() - asked));
  expect(lock.acquiredAt).toBeGreaterThan(first.acquiredAt);
  expect(lock.acquiredAt).toBeLessThanOrEqual(Date.now());
  await lock.release();
});
