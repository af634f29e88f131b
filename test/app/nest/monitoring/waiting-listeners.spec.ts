// A listener has no time limit. These are the alarms and limits that keep it from waiting unnoticed, or for itself.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter';
import { RedisLockService, WithLock, type WithLockOptions } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { LockTestControl, LockTestServer, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { MAX_WAITING_LISTENERS } from '../../../../lib/locks/engine/calls/listener-waits.js';
import { runWithMarker } from '../../../../lib/locks/engine/scope/async-scope.js';
import { RequestMarker } from '../../../../lib/locks/engine/scope/client-request.js';
import { DEFAULT_OPTIONS } from '../../../../lib/locks/options/lock-options.js';
import { Dashboard } from '../../../../lib/ops/dashboard/dashboard.js';
import { RecordingLogger } from '../../../support/recording-logger.js';
import { startModule } from '../../../support/start-module.js';
import { testEngine } from '../../../support/test-engine.js';
import { watch } from '../../../support/watch.js';
import { FakeTransaction } from '../../../unit/locks/engine/calls/transactions/fake-transactions.js';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const QUIET = { logged: 0, stuck: [] };

const pass = (ms: number): Promise<void> => jest.advanceTimersByTimeAsync(ms);
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

beforeEach(() => void jest.useFakeTimers({ now: new Date('2030-01-01T12:00:00Z') }));
afterEach(() => void jest.useRealTimers());

async function start(options: WithLockOptions = {}, shutdownGrace = 0, defaults = {}) {
  const ran: string[] = [];
  class Orders {
    @OnEvent('paid', { suppressErrors: false })
    @WithLock('{0}', options)
    async onPaid(key: string, work?: () => unknown): Promise<void> {
      await work?.();
      ran.push(key);
    }
  }
  const log = new RecordingLogger();
  const lock = { server: new LockTestServer(), shutdownGrace, defaults };
  const page = RedisLockDashboardModule.forRoot({ guards: [{ canActivate: () => true }] });
  const otherApp = await startModule({ imports: [RedisLockTestingModule.forRoot(lock), page] }, log);
  const other = otherApp.get(RedisLockService);
  const imports = [RedisLockTestingModule.forRoot(lock), EventEmitterModule.forRoot()];
  const app = await startModule({ imports, providers: [Orders] }, log);

  const emit = (key = 'order', work?: () => unknown) => app.get(EventEmitter2).emitAsync('paid', key, work);
  const burst = (count: number, work?: () => unknown) =>
    Array.from({ length: count }, () => watch(emit('order', work)));
  const alarms = async () => ({
    logged: log.at('warn').filter((line) => line.includes('#a-lock-is-stuck') && line.includes('Orders.onPaid')).length,
    stuck: (await otherApp.get(Dashboard).snapshot({ filter: '', hidesTicks: true })).contention.stuck,
  });
  return { app, log, other, locks: app.get(RedisLockService), ran, emit, burst, alarms };
}

describe('the alarm for a stuck lock', () => {
  it.each(['locks', 'other'] as const)('is raised once by a backlog behind a holder of %s', async (holder) => {
    const nest = await start();
    const lock = await nest[holder].acquire('order');
    nest.burst(5);
    await pass(5 * MINUTE);
    expect(await nest.alarms()).toEqual({ logged: 1, stuck: ['order'] });

    await lock.release();
    await pass(5 * SECOND);
    expect([await nest.alarms(), nest.ran.length]).toEqual([{ logged: 1, stuck: [] }, 5]);
  });

  it.each([{}, { wait: Infinity }])('is raised by a single listener with %p', async (options) => {
    const { other, burst, alarms } = await start(options);
    const lock = await other.acquire('order');
    burst(1);
    await pass(MINUTE);
    expect(await alarms()).toEqual({ logged: 1, stuck: ['order'] });
    await lock.release();
  });

  it('is not raised by a backlog that moves', async () => {
    const { burst, alarms, ran } = await start();
    burst(50, () => sleep(5 * SECOND));
    for (let round = 0; round < 20; round += 1) {
      await pass(13 * SECOND);
      expect(await alarms()).toEqual(QUIET);
    }
    expect(ran).toHaveLength(50);
  });

  it('is not raised by a backlog behind minHold', async () => {
    const { burst, alarms } = await start({ minHold: MINUTE });
    burst(10);
    await pass(2 * MINUTE - SECOND);
    expect(await alarms()).toEqual(QUIET);
  });

  it('is not raised by an outage', async () => {
    const { app, burst, alarms, ran } = await start();
    const control = app.get(LockTestControl);
    control.fail();
    burst(10);
    await pass(5 * MINUTE);
    control.recover();
    await pass(5 * SECOND);
    expect([await alarms(), ran.length]).toEqual([QUIET, 10]);
  });
});

describe('the log names a listener', () => {
  const linesIn = (log: RecordingLogger) => log.at('warn').filter((line) => line.includes('Orders.onPaid')).length;

  it('every ten minutes while its events arrive faster than it handles them', async () => {
    const { burst, log, ran } = await start();
    burst(700, () => sleep(SECOND));
    const counts: number[] = [];
    for (const ms of [9 * SECOND, 3 * SECOND, 9 * MINUTE, 3 * MINUTE]) {
      await pass(ms);
      counts.push(linesIn(log));
    }
    expect([counts, ran.length]).toEqual([[0, 1, 1, 2], 700]);
  });

  it('not while it keeps up with a queue that is never empty', async () => {
    const { burst, log } = await start();
    burst(5, () => sleep(SECOND));
    for (let round = 0; round < 60; round += 1) {
      await pass(SECOND);
      burst(1, () => sleep(SECOND));
    }
    await pass(10 * SECOND);
    expect(linesIn(log)).toBe(0);
  });
});

describe('a listener whose emitter holds its key', () => {
  it('runs after an emitter that does not await it', async () => {
    const { locks, emit, ran } = await start();
    watch(locks.withLock('order', () => (watch(emit()), sleep(5 * SECOND))));
    await pass(4 * SECOND);
    expect(ran).toEqual([]);
    await pass(2 * SECOND);
    expect(ran).toEqual(['order']);
  });

  it('can emit its own event', async () => {
    const { emit, ran } = await start();
    watch(emit('order', () => void watch(emit())));
    await pass(SECOND);
    expect(ran).toEqual(['order', 'order']);
  });

  it.each<[WithLockOptions, number, string | undefined]>([
    [{}, 12 * SECOND, 'LOCK_REENTRY'],
    [{ reentry: 'fail' }, 0, 'LOCK_REENTRY'],
    [{ reentry: 'wait' }, 62 * SECOND, 'LOCK_NOT_ACQUIRED'],
    [{ reentry: 'share' }, 0, undefined],
  ])('does not hang an emitter that awaits it, with %j', async (options, ms, code) => {
    const { locks, emit } = await start(options);
    const outer = watch(locks.withLock('order', () => emit()));
    await pass(ms);
    expect([outer.state, outer.error?.code]).toEqual([code === undefined ? 'fulfilled' : 'rejected', code]);
  });

  it("outwaits a slow emitter with reentry: 'wait'", async () => {
    const { locks, emit, ran } = await start({ reentry: 'wait' });
    watch(locks.withLock('order', () => (watch(emit()), sleep(50 * SECOND))));
    await pass(51 * SECOND);
    expect(ran).toEqual(['order']);
  });
});

describe('a listener whose emitter holds another key', () => {
  it('is refused if two of them lock in opposite orders', async () => {
    const { emit } = await start();
    const nested = (first: string, second: string) => watch(emit(first, () => sleep(10).then(() => emit(second))));
    const calls = [nested('a', 'b'), nested('b', 'a')];
    await pass(62 * SECOND);
    expect(calls.map(({ state }) => state)).not.toContain('pending');
  });

  it.each([
    ['its decorator', { wait: Infinity }, {}],
    ["the module's defaults", {}, { wait: 10 * MINUTE }],
  ])('waits for as long as %s allow', async (_, options, defaults) => {
    const { locks, emit, ran } = await start(options, 0, defaults);
    watch(emit('order', () => sleep(5 * MINUTE)));
    watch(locks.withLock('leader', () => emit()));
    await pass(6 * MINUTE);
    expect(ran).toEqual(['order', 'order']);
  });

  it('keeps waiting once that key is released', async () => {
    const { locks, other, emit, ran } = await start();
    const lock = await other.acquire('order');
    await locks.withLock('customer', () => void watch(emit()));
    await pass(5 * MINUTE);
    await lock.release();
    await pass(SECOND);
    expect(ran).toEqual(['order']);
  });
});

describe('in a shutdown, a listener that a request has emitted', () => {
  it.each([
    ['runs within the grace period', 5 * SECOND, 'fulfilled'],
    ['is refused after it, so that the request ends', 15 * SECOND, 'rejected'],
  ])('%s', async (_, heldMs, state) => {
    const { locks, other, emit } = await start({}, 10 * SECOND);
    watch(other.withLock('order', () => sleep(heldMs)));
    await pass(0);
    const emitted = watch(runWithMarker(new RequestMarker('stays connected'), () => emit()));
    locks.internals.engine.shutdown.startDraining();
    await pass(20 * SECOND);
    expect(emitted.state).toBe(state);
  });
});

describe('in the engine,', () => {
  const AS_LISTENER = { wait: Infinity, backendWait: Infinity, asListener: { waitsForCaller: true } };

  beforeEach(() => void jest.useRealTimers());

  it('a listener that its transaction awaits is refused', async () => {
    const transaction = Object.assign(new FakeTransaction(), { mayHaveUncountedWrites: true });
    const { engine, clock, acquire } = testEngine();
    await engine.hold(engine.acquire(['a'], { ...DEFAULT_OPTIONS, transactions: [transaction] }), () => undefined);

    const listener = watch(acquire('a', AS_LISTENER));
    await clock.advance(50 * SECOND);
    expect(listener.state).toBe('pending');
    await clock.advance(12 * SECOND);
    expect(listener.error?.code).toBe('LOCK_NOT_ACQUIRED');
  });

  it('only the listeners beyond the limit are refused, and only if their key is held', async () => {
    const { clock, acquire, occupy } = testEngine();
    await occupy('a');
    let refusals = 0;
    for (let count = 0; count < MAX_WAITING_LISTENERS + 3; count += 1) {
      acquire('a', AS_LISTENER).catch(() => (refusals += 1));
      // The fake clock takes too many reads at one time for an endless loop.
      if (count % 10_000 === 0) await clock.advance(1);
    }
    const onFreeKey = watch(acquire('b', AS_LISTENER));
    await clock.advance(11 * SECOND);
    expect([refusals, onFreeKey.state]).toEqual([3, 'fulfilled']);
  });
});
