// Jobs that share a process. Most of these tests need real timers: fake ones have no async context and take no time.
import { AsyncLocalStorage } from 'node:async_hooks';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { CronJob } from 'cron';
import { deferred } from '../../support/deferred.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { eventually } from '../../support/eventually.js';
import { startRedis } from '../../support/redis-server.js';
import { MINUTE, pass, startAtNight } from './support/fake-time.js';
import { Fleet, modulesOn, testingModules } from './support/fleet.js';

const TENANTS = ['ada', 'bob', 'eve'];
const EVERY_SECOND = '* * * * * *';
const LONG_LEASE = { ttl: '1h' } as const;

/** A CronJob that takes as long to start as dozens of ordinary ones. */
class SlowCronJob extends CronJob {
  override start(): void {
    compute(30);
    super.start();
  }
}

function compute(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

const startLocks = async () => (await new Fleet(testingModules()).add()).locks;

afterEach(() => void jest.useRealTimers());

it('addJob() has started each CronJob when it returns, so stop() pauses the job', async () => {
  const locks = await startLocks();

  for (const tenant of TENANTS) {
    const cronJob = new SlowCronJob(DISTANT_PATTERN, () => {});
    locks.addJob(tenant, cronJob, {}, () => undefined);
    expect(cronJob.isActive).toBe(true);
  }
});

it.each([false, true])(
  'each job runs in the async context of its addJob(), with waitForCompletion: %s',
  async (waits) => {
    const locks = await startLocks();
    const context = new AsyncLocalStorage<string>();
    const seen: [tenant: string, context: string | undefined][] = [];
    const finish = deferred();

    // The first run outlasts the next tick. With waitForCompletion, cron skips that tick, and the module catches it up.
    const dues = new Map<string, number>();
    for (const tenant of TENANTS) {
      const cronJob = Object.assign(new SlowCronJob(EVERY_SECOND, () => {}), { waitForCompletion: waits });
      context.run(tenant, () =>
        locks.addJob(tenant, cronJob, { ...LONG_LEASE, catchUp: '1h' }, (_, { due }) => {
          seen.push([tenant, context.getStore()]);
          if (!dues.has(tenant)) dues.set(tenant, due.getTime());
          return finish.promise;
        }),
      );
    }
    await eventually(() => dues.size === TENANTS.length && Date.now() > Math.max(...dues.values()) + 1_200);
    finish.resolve();
    await eventually(() => TENANTS.every((tenant) => seen.filter(([each]) => each === tenant).length > 1));

    expect(seen.filter(([tenant, found]) => found !== tenant)).toEqual([]);
  },
);

it('a tick that is caught up has the async context of its own addJob()', async () => {
  const { locks } = await new Fleet(modulesOn((await startRedis()).url), { module: { catchUpDelay: 200 } }).add();
  const context = new AsyncLocalStorage<string>();
  const seen = new Map<string, string | undefined>();

  for (const tenant of ['ada', 'bob']) {
    const cronJob = new CronJob(new Date(Date.now() - MINUTE), () => {});
    context.run(tenant, () =>
      locks.addJob(tenant, cronJob, { catchUp: '1h' }, () => seen.set(tenant, context.getStore())),
    );
  }
  await eventually(() => seen.size === 2);
  expect(Object.fromEntries(seen)).toEqual({ ada: 'ada', bob: 'bob' });
});

it('the event loop turns between jobs that are due together and compute, so that leases are renewed', async () => {
  const locks = await startLocks();
  const due = new Date();
  let turn = 0;

  const work = (): number => {
    setImmediate(() => (turn += 1));
    compute(3);
    return turn;
  };
  const outcomes = await Promise.all(
    Array.from({ length: 20 }, (_, job) => locks.runOnce(`${job}`, { ...LONG_LEASE, due }, work)),
  );

  // Two of the 20 jobs can share a turn of the event loop, if the first one starts in the loop's poll phase.
  const turns = new Set(outcomes.map((outcome) => outcome.ran && outcome.result));
  expect(turns.size).toBeGreaterThanOrEqual(10);
});

describe('a tick whose turn comes too late, because other jobs of its process compute,', () => {
  it.each([
    ['by default', {}],
    ["with 'repeat'", { catchUp: 4_000, onInterrupted: 'repeat' } as const],
  ])('is missed once %s, and leaves no run', async (_, options) => {
    const { fleet, first } = await startAtNight(1);
    const runOnce = (name: string, due: Date, work: () => unknown): Promise<unknown> =>
      first.locks.runOnce(name, { due, minHold: 4_000, ttl: MINUTE, ...options }, work);
    await runOnce('late', new Date(), () => {});
    const earlierRun = await first.locks.lastRun('late');
    await pass(MINUTE);
    fleet.events.length = 0;

    const due = new Date();
    const compute = (): void => jest.setSystemTime(Date.now() + 5_000);
    const results = Promise.all([runOnce('slow', due, compute), runOnce('late', due, compute)]);
    await pass(1_000);

    expect((await results)[1]).toEqual({ ran: false, reason: 'late' });
    expect(fleet.outcomes).toEqual(['missed: late', 'succeeded']);
    expect(fleet.warnings).toHaveLength(1);
    expect(await first.locks.internals.jobs.records.describe('late')).toMatchObject({
      missedTick: due.getTime(),
      lastRun: earlierRun,
    });
  });
});
