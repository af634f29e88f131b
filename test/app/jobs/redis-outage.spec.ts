import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { LockBackendError } from 'nestjs-redis-lock';
import { LockTestControl } from 'nestjs-redis-lock/testing';
import { eventually } from '../../support/eventually.js';
import { HOUR, nightly, pass, startOneAtNight } from './support/fake-time.js';
import { lastTick, startReplicas, type FleetInit } from './support/fleet.js';

afterEach(() => void jest.useRealTimers());

describe('while Redis is down', () => {
  async function startWithoutRedis(options: FleetInit['options']) {
    const fleet = await startReplicas(1, { options: { backendWait: 0, ...options } });
    const control = fleet.replicas[0]!.app.get(LockTestControl);
    control.fail();
    return { fleet, control, due: lastTick() };
  }

  it('with catchUp: 0, ticks are missed, with one warning for each outage', async () => {
    const { fleet, control, due } = await startWithoutRedis({ catchUp: 0 });
    for (const tick of [0, 1]) await fleet.fire(due + tick * 1_000);
    control.recover();
    await fleet.fire(due + 2_000);
    control.fail();
    await fleet.fire(due + 3_000);

    expect(fleet.outcomes).toEqual(['missed: backend', 'missed: backend', 'missed: backend', 'succeeded']);
    const warning = expect.stringMatching(/"export" has missed its tick.*Redis does not work.*Set catchUp/u);
    expect(fleet.log.at('warn', 'error')).toEqual([warning, warning]);
  });

  it('with catchUp, the latest tick waits until Redis is back', async () => {
    const { fleet, control, due } = await startWithoutRedis({ catchUp: HOUR });
    const [first, second] = [fleet.fire(due), fleet.fire(due + 1_000)];
    await first;
    control.recover();
    await second;

    expect(fleet.events).toMatchObject([
      { outcome: 'missed', due },
      { outcome: 'succeeded', due: due + 1_000 },
    ]);
  });

  it('a tick waits no longer than catchUp', async () => {
    jest.useFakeTimers();
    const { locks } = (await startWithoutRedis({})).fleet.replicas[0]!;
    const outcome = locks.runOnce('report', { due: new Date(), catchUp: 300, backendWait: 0 }, () => 1);
    await jest.advanceTimersByTimeAsync(300);

    expect(await outcome).toEqual({ ran: false, reason: 'backend' });
  });

  it('a manual call throws', async () => {
    const { fleet } = await startWithoutRedis({});
    await expect(fleet.replicas[0]!.call()).rejects.toThrow(LockBackendError);
  });

  it("a tick throws with onBackendError: 'throw'", async () => {
    const { fleet, due } = await startWithoutRedis({ onBackendError: 'throw' });
    // The first tick waits for Redis until the second one replaces it.
    const first = fleet.fire(due);
    void fleet.fire(due + 1_000);
    await first;
    await eventually(() => fleet.log.at('error').some((line) => line.includes('Redis is down')));
  });

  it("a tick runs without its lock with onBackendError: 'run', and is not reported as missed", async () => {
    const { fleet, due } = await startWithoutRedis({ onBackendError: 'run' });
    await fleet.fire(due);

    expect(fleet.runs).toHaveLength(1);
    expect(fleet.log.at('warn')).toEqual([expect.stringContaining('Jobs.run runs WITHOUT its lock')]);
  });
});

it.each([
  ['backendWait', { backendWait: 3_000, catchUp: 0 }, 3_000],
  ['catchUp', { catchUp: 10_000 }, 10_000],
])('a tick runs if Redis is back shortly before the end of %s', async (_, options, limit) => {
  const fleet = await startOneAtNight({ schedule: nightly(), options });
  const control = fleet.replicas[0]!.app.get(LockTestControl);
  await pass(HOUR - 1_000);
  control.fail();
  await pass(1_000 + limit - 200);

  control.recover();
  await pass(1_000);
  expect(fleet.outcomes).toEqual(['succeeded']);
});

it('the retries that record the end of a run do not pile up during a long outage', async () => {
  const fleet = await startOneAtNight({ schedule: nightly() });
  fleet.blockNextRun();
  await pass(HOUR);
  const control = fleet.replicas[0]!.app.get(LockTestControl);
  control.fail();

  await pass(60_000);
  const timers = jest.getTimerCount();
  await pass(60_000);
  expect(jest.getTimerCount()).toBeLessThanOrEqual(timers);

  control.recover();
  await pass(60_000);
  expect(fleet.outcomes).toEqual(['interrupted']);
});
