// Runs that a shutdown, a crash or a lost lease interrupts, with and without 'repeat'.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { LockClosedError } from 'nestjs-redis-lock';
import { LockTestControl } from 'nestjs-redis-lock/testing';
import { commandCounts, resetCommandCounts } from '../../support/command-stats.js';
import { deferred } from '../../support/deferred.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { eventually } from '../../support/eventually.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { startRedis } from '../../support/redis-server.js';
import { HOUR, nightly, pass, REPEAT, startOneAtNight } from './support/fake-time.js';
import { around, Fleet, lastTick, modulesOn, NAME, startReplicas, stopAll, testingModules } from './support/fleet.js';

const untilAborted = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    signal.addEventListener('abort', () => resolve());
  });

afterEach(() => void jest.useRealTimers());

describe('when a shutdown aborts its signal, a job that', () => {
  it.each([
    ['throws is interrupted', (signal: AbortSignal) => signal.throwIfAborted(), 'interrupted'],
    ['returns has succeeded', () => undefined, 'succeeded'],
  ])('%s', async (_, atSignal, outcome) => {
    const fleet = await new Fleet(testingModules(), { module: { shutdownGrace: HOUR } }).start(1);
    let reason: unknown;
    fleet.work = async (lock, { locks }) => {
      const { signal } = locks.currentRun()!;
      await untilAborted(signal);
      reason = lock.isHeld && signal.reason;
      atSignal(signal);
    };
    void fleet.fire(lastTick());
    await eventually(() => fleet.runs.length === 1);
    await fleet.replicas[0]!.app.close();

    expect(reason).toBeInstanceOf(LockClosedError);
    expect(String(reason)).toContain(`Job "${NAME}" was asked to stop`);
    await eventually(() => fleet.outcomes.length > 0);
    expect(fleet.outcomes).toEqual([outcome]);
  });
});

describe("a run with 'repeat'", () => {
  it('is repeated if it fails because the app has closed its database in onModuleDestroy()', async () => {
    const query = deferred();
    @Injectable()
    class Database {
      onModuleDestroy(): void {
        query.reject(new Error('Connection is closed.'));
      }
    }
    const fleet = new Fleet(testingModules(), { options: REPEAT, module: { shutdownGrace: HOUR } });
    const [first, second] = [await fleet.add({}, [Database]), await fleet.add()];
    fleet.work = (_, replica) => (replica === first ? query.promise : 'done');

    const due = lastTick();
    void first.fire(due);
    await eventually(() => fleet.runs.length === 1);
    await Promise.all([second.fire(due), first.app.close()]);

    expect(fleet.outcomes).toEqual(['interrupted', 'succeeded']);
  });

  it('is repeated by the only replica, after the job has returned, and only once after a crash', async () => {
    const fleet = await startOneAtNight({ schedule: nightly(), options: REPEAT });
    const control = fleet.replicas[0]!.app.get(LockTestControl);
    const loseLease = async (): Promise<void> => {
      control.fail();
      await pass(40_000);
      control.recover();
      await pass(40_000);
    };

    const finishFirst = fleet.blockNextRun();
    await pass(HOUR);
    await loseLease();
    expect(fleet.runs).toHaveLength(1);

    const finishSecond = fleet.blockNextRun();
    finishFirst();
    await pass(1_000);
    await loseLease();
    finishSecond();
    await pass(HOUR);

    expect(fleet.events.map(({ outcome, attempt }) => `${outcome} ${attempt}`)).toEqual([
      'interrupted 1',
      'interrupted 2',
    ]);
    const warnings = fleet.warnings.filter((line) => line.includes('was interrupted'));
    expect(warnings).toEqual([expect.stringContaining('begins again'), expect.stringContaining('crashed twice')]);
  });

  it('is logged as too late to repeat if catchUp has expired', async () => {
    const fleet = await startOneAtNight({ schedule: nightly(), options: { ...REPEAT, catchUp: 60_000 } });
    fleet.blockNextRun();
    await pass(2 * HOUR);
    await stopAll(fleet);

    expect(fleet.warnings).toEqual([expect.stringContaining('catchUp has expired')]);
  });

  it('is not repeated after a forced release, even if its holder is not notified', async () => {
    const server = await startRedis();
    const proxy = await startFaultProxy(server.port);
    const fleet = new Fleet(modulesOn(server.url), { options: REPEAT });
    const [holder, other] = [await fleet.add({ module: { connection: proxy.url } }), await fleet.add()];
    fleet.blockNextRun();

    const due = lastTick();
    void holder.fire(due);
    await eventually(() => fleet.runs.length === 1);
    const standby = other.fire(due);
    await eventually(async () => (await other.locks.inspect(NAME))?.waiting === 1);
    proxy.set('black-hole');
    await other.locks.forceRelease(NAME);
    await standby;

    expect(fleet.runs).toHaveLength(1);
    proxy.set('forward');
    proxy.cut();
  });

  it('is waited for without polling, by a leader that has been asked to step down', async () => {
    const server = await startRedis();
    const proxy = await startFaultProxy(server.port);
    const fleet = new Fleet(modulesOn(server.url), { options: REPEAT });
    const [holder, leader] = [await fleet.add({ module: { connection: proxy.url } }), await fleet.add()];
    fleet.blockNextRun();
    void holder.fire(lastTick());
    await eventually(() => fleet.runs.length === 1);
    // To the leader, the holder has now crashed: its lock is gone, and its run is still in the record.
    proxy.set('black-hole');
    const [lockKey] = (await server.command('KEYS', `*:${NAME}`)) as string[];
    await server.command('DEL', lockKey!);
    await resetCommandCounts(server.url);

    const stepDown = new AbortController();
    const runJob = async (): Promise<void> => {
      stepDown.abort();
      await leader.call();
    };
    await leader.locks.lead(NAME, runJob, { signal: stepDown.signal });

    expect(fleet.runs).toEqual([holder, leader]);
    expect((await commandCounts(server.url)).evalsha).toBeLessThan(30);
    proxy.set('forward');
    proxy.cut();
  });
});

it('a replica that starts repeats an interrupted run, through the decorators above the job', async () => {
  let wrapped = 0;
  const count = around((call) => call().finally(() => (wrapped += 1)));
  const options = { catchUp: HOUR, onInterrupted: 'repeat' } as const;
  const fleet = await startReplicas(1, { schedule: Cron(new Date(Date.now() + HOUR), { disabled: true }), options });
  const { app, locks } = fleet.replicas[0]!;
  const started = deferred();
  void locks.runOnce(NAME, { due: new Date(), ...options }, () => new Promise(() => started.resolve()));
  await started.promise;
  await app.close();

  fleet.work = () => Promise.reject(new Error('The disk is full.'));
  await fleet.add({ schedule: Cron(DISTANT_PATTERN), between: [count] });
  await eventually(() => fleet.log.at('error').length > 0);
  expect(wrapped).toBe(1);
  expect(fleet.log.at('error')).toEqual(['Job "export" threw an error: The disk is full.']);
});

it('a new replica runs a tick that an old one has claimed but not begun, even without catchUp', async () => {
  const fleet = await startOneAtNight({ schedule: nightly(), options: { ttl: 3_000 }, module: { catchUpDelay: 0 } });
  const { app, locks } = fleet.replicas[0]!;
  const control = app.get(LockTestControl);
  await pass(HOUR - 1_000);

  // The old replica records the start of its run. Before it calls the job, its lease ends and it shuts down.
  const { records } = locks.internals.store;
  const write = records.write.bind(records);
  jest.spyOn(records, 'write').mockImplementationOnce(async (start) => {
    const outcome = await write(start);
    control.fail();
    await new Promise((resolve) => setTimeout(resolve, 4_000));
    control.recover();
    void app.close();
    return outcome;
  });
  await pass(10_000);
  expect(fleet.runs).toEqual([]);

  const successor = await fleet.add();
  await pass(1_000);
  expect(fleet.runs.map((replica) => replica === successor)).toEqual([true]);
});
