// Jobs during the grace period that follows a Redis restart.
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { Interval } from '@nestjs/schedule';
import { eventually } from '../../support/eventually.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { Fleet, lastTick, modulesOn, NAME, nextTick, type FleetInit, type Replica } from './support/fleet.js';

/** Restarts Redis, and resolves early in its grace period, once every replica has reconnected. */
async function restart(redis: RedisServer, fleet: Fleet): Promise<void> {
  await redis.restart();
  await Promise.all(fleet.replicas.map(({ locks }) => eventually(() => locks.lastRun(NAME).then(() => true))));
}

/** The ticks of the job events with this outcome, in the order of those events. */
const ticksThat = (outcome: string, { events }: Fleet): number[] =>
  events.filter((event) => event.outcome === outcome).map(({ due }) => due);

describe('the ticks that are due in the grace period', () => {
  type Fire = (replica: Replica, due: number) => Promise<unknown>;
  const byCron: Fire = (replica, due) => replica.fire(due);
  const byRunOnce: Fire = ({ locks }, due) => locks.runOnce('report', { due: new Date(due) }, () => sleep(300));

  const CASES: [string, 'empty' | 'from a snapshot' | 'with its data', number, FleetInit['options'], Fire][] = [
    ['a cron job', 'empty', 1, {}, byCron],
    ['a cron job', 'from a snapshot', 3, {}, byCron],
    ['a cron job without catchUp', 'with its data', 1, { catchUp: 0 }, byCron],
    ['a cron job without catchUp', 'empty', 3, { catchUp: 0 }, byCron],
    ['runOnce()', 'with its data', 3, {}, byRunOnce],
  ];

  it.each(CASES)('of %s run once and in order if Redis returns %s (replicas: %i)', async (...row) => {
    const [, data, replicas, options, fire] = row;
    const redis = await startRedis();
    const fleet = await new Fleet(modulesOn(redis.url), { options }).start(replicas);
    fleet.work = () => sleep(300);
    const fireOnAll = (due: number): Promise<unknown> => Promise.all(fleet.replicas.map((each) => fire(each, due)));

    // A tick from before its server's start only runs if it is fired within 2 s, so begin early in a second.
    await eventually(() => Date.now() % 1_000 < 300);

    // After `first`, three ticks wait for the end of the grace period. The earliest is fired up to a second late.
    const first = lastTick() - 1_000;
    if (data === 'from a snapshot') await redis.command('SAVE');
    await fireOnAll(first);
    if (data === 'with its data') await redis.command('SAVE');
    await restart(redis, fleet);

    const ticks = [1, 2, 3].map((index) => first + index * 1_000);
    const calls = [];
    for (const due of ticks) {
      await eventually(() => Date.now() >= due);
      calls.push(fireOnAll(due));
    }
    await Promise.all(calls);

    expect(ticksThat('succeeded', fleet)).toEqual([first, ...ticks]);
    expect(ticksThat('missed', fleet)).toEqual([]);
  });

  it.each([1, 3])('of an interval run, and so does the next one (replicas: %i)', async (replicas) => {
    const redis = await startRedis();
    const fleet = await new Fleet(modulesOn(redis.url), { schedule: Interval(1_000) }).start(replicas);
    await eventually(() => ticksThat('succeeded', fleet).length === 1);
    await redis.command('SAVE');
    await restart(redis, fleet);
    await eventually(() => ticksThat('succeeded', fleet).length >= 5);

    const ticks = ticksThat('succeeded', fleet);
    const periods = ticks.slice(1, 5).map((due, index) => Math.round((due - ticks[index]!) / 1_000));
    expect(periods).toEqual([1, 1, 1, 1]);
    expect(ticksThat('missed', fleet)).toEqual([]);
  });

  it("stop waiting when the caller's signal aborts", async () => {
    const redis = await startRedis();
    const fleet = await new Fleet(modulesOn(redis.url)).start(1);
    const { locks } = fleet.replicas[0]!;
    await locks.lastRun(NAME);
    await restart(redis, fleet);

    const signal = AbortSignal.timeout(50);
    const call = locks.runOnce('report', { due: new Date(), signal }, () => 'ran').catch((error: unknown) => error);
    const afterGrace = locks.withLock('other', () => 'the grace period is over');
    expect(await Promise.race([call, afterGrace])).toBe(signal.reason);
    await afterGrace;
  });
});

it('a run without options survives an outage of six seconds', async () => {
  const redis = await startRedis();
  const fleet = await new Fleet(modulesOn(redis.url)).start(1);
  fleet.work = async ({ signal }) => {
    await redis.command('SAVE');
    await redis.kill();
    await sleep(6_000);
    await restart(redis, fleet);
    signal.throwIfAborted();
  };
  await fleet.fire(lastTick());

  expect(fleet.outcomes).toEqual(['succeeded']);
});

describe('a run during which Redis restarts empty', () => {
  async function restartDuringRun(options: FleetInit['options']) {
    const redis = await startRedis();
    const fleet = await new Fleet(modulesOn(redis.url), { options }).start(2);
    const [runner, other] = fleet.replicas as [Replica, Replica];
    const [due, endRun] = [lastTick(), fleet.blockNextRun()];

    const running = runner.fire(due);
    await eventually(() => fleet.runs.length === 1);
    await other.locks.lastRun(NAME);
    await restart(redis, fleet);
    return { fleet, other, due, finish: () => (endRun(), running) };
  }

  it('shows as running again, and then as a success', async () => {
    const { fleet, other, due, finish } = await restartDuringRun({});
    await eventually(async () => (await other.locks.lastRun(NAME))?.state === 'running');
    await other.locks.withLock('other', () => 'the grace period is over');
    await finish();

    expect(fleet.outcomes).toEqual(['succeeded']);
    expect(await other.locks.lastRun(NAME)).toMatchObject({ due, state: 'succeeded' });
  });

  it.each([{}, { catchUp: 0 }])('is left alone by a replica that gets the same tick late, with %j', async (options) => {
    const { fleet, other, due, finish } = await restartDuringRun(options);
    await other.fire(due);
    await finish();

    expect(fleet.outcomes).toEqual(['skipped: elsewhere', 'succeeded']);
  });

  it('is in the way of the next tick as usual, which is reported as missed once', async () => {
    const { fleet, finish } = await restartDuringRun({ catchUp: 0 });
    await fleet.fire(nextTick());
    await finish();

    expect(fleet.outcomes).toEqual(['missed: overlap', 'skipped: elsewhere', 'succeeded']);
  });
});
