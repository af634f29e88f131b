// Jobs that share a process. These tests need real timers, because fake ones have no async context and take no time.
import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, it } from '@jest/globals';
import { CronJob } from 'cron';
import { deferred } from '../../support/deferred.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { eventually } from '../../support/eventually.js';
import { Fleet, testingModules } from './support/fleet.js';

const TENANTS = ['ada', 'bob', 'eve'];
const EVERY_SECOND = '* * * * * *';
const LONG_LEASE = { ttl: '1h' } as const;

/** Starting it takes as long as starting dozens of jobs does. */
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

    // The first run outlasts a tick, which then waits for it. With waitForCompletion, the module makes the call for that tick.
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

  // Two jobs can fall into one turn, if the first has started while the event loop was polling.
  const turns = new Set(outcomes.map((outcome) => outcome.ran && outcome.result));
  expect(turns.size).toBeGreaterThanOrEqual(10);
});
