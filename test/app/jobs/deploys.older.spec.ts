// Jobs during a deploy and a rollback: replicas of the last release share one Redis with replicas of this version.
// It builds that release, so it needs the history of the repository.
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { eventually } from '../../support/eventually.js';
import { startHttpApp } from '../../support/http-app.js';
import { LAST_RELEASE } from '../../support/last-release.js';
import { compileOnce } from '../../support/run-compiled.js';
import { prepare } from '../../chaos/torture/prepare.mjs';
import {
  EVERY_SECOND,
  expectNoTickTwice,
  ProcessFleet,
  HEAD_START_MS,
  startBeforeTick,
  type JobPlan,
  type Replica,
} from './replica-fleet.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';

const PERIOD_MS = 1_000;
const CATCH_UP = { catchUp: 3_600_000 };
const REPEAT = { ...CATCH_UP, onInterrupted: 'repeat' } as const;

const SHORT: readonly JobPlan[] = [
  { name: 'short', schedule: EVERY_SECOND },
  { name: 'short-made-up', schedule: EVERY_SECOND, options: CATCH_UP },
  { name: 'busy', schedule: EVERY_SECOND, work: 600 },
  { name: 'busy-repeated', schedule: EVERY_SECOND, work: 600, options: REPEAT },
];
/** These jobs miss ticks, because a run takes longer than the period. */
const OVERLONG: readonly JobPlan[] = [
  { name: 'overlong', schedule: EVERY_SECOND, work: 1_800 },
  { name: 'overlong-made-up', schedule: EVERY_SECOND, work: 1_800, options: CATCH_UP },
];
const INTERVALS: readonly JobPlan[] = [
  { name: 'interval', schedule: PERIOD_MS },
  { name: 'interval-made-up', schedule: PERIOD_MS, options: CATCH_UP },
  { name: 'interval-repeated', schedule: PERIOD_MS, work: 600, options: REPEAT },
];

type Add = (fleet: ProcessFleet, clockAhead?: number) => Promise<Replica>;

const addNew: Add = (fleet, clockAhead = 0) => fleet.add({ clockAhead });

async function untilMoreRuns(source: ProcessFleet | Replica, count: number, jobs = SHORT): Promise<void> {
  const wanted = jobs.map(({ name }) => ({ name, runs: source.lines('began', name).length + count }));
  await eventually(() => wanted.every(({ name, runs }) => source.lines('began', name).length >= runs));
}

function expectNoTickLost(fleet: ProcessFleet): void {
  for (const { name } of SHORT) {
    // Replicas that are still starting may really miss a tick, and report it.
    const [firstRun = NaN] = fleet.ticksOf(name);
    const reports = [...fleet.lines('missed', name), ...fleet.lines('interrupted', name)];
    const found = { name, gaps: fleet.gapsOf(name), reports: reports.filter(({ due = NaN }) => due >= firstRun) };
    expect(found).toEqual({ name, gaps: [], reports: [] });
  }

  // When the replica that last ran an interval job stops, up to two periods may pass until the next run.
  for (const { name } of fleet.jobs.filter((job) => INTERVALS.includes(job))) {
    const pauses = fleet.ticksOf(name).map((due, index, all) => due - (all[index - 1] ?? due));
    expect({ name, tooLong: pauses.filter((ms) => ms > 2.5 * PERIOD_MS) }).toEqual({ name, tooLong: [] });
  }
  expect(fleet.lines('error')).toEqual([]);
}

beforeAll(() => compileOnce('app/jobs/job-replica.ts'));
afterEach(expectNoTickTwice);

describe('beside the last release', () => {
  const allJobs = [...SHORT, ...OVERLONG, ...INTERVALS];
  let older: ReturnType<typeof prepare>;

  beforeAll(() => {
    older = prepare({ 'no-build': true, package: LAST_RELEASE });
  });

  afterAll(() => older.remove());

  const addOld: Add = (fleet, clockAhead = 0) => fleet.add({ library: older.library, clockAhead });

  it.each([
    ['the old replicas are first', HEAD_START_MS, 0],
    ['the new replicas are first', 0, HEAD_START_MS],
    ['all replicas are due at the same moment', 0, 0],
  ])(
    'each tick runs once through a rolling deploy, a rollback and another deploy, if %s',
    async (_, oldAhead, newAhead) => {
      const fleet = await ProcessFleet.of(allJobs);
      const regular = [...SHORT, ...INTERVALS];

      // Replaces the replicas one by one, each once its successor has begun to catch up. Then the successors run alone.
      const rollTo = async (add: Add, clockAhead: number): Promise<void> => {
        for (const replica of fleet.running) {
          await add(fleet, clockAhead);
          await untilMoreRuns(fleet, 3, regular);
          await replica.stop();
        }
        await untilMoreRuns(fleet, 2, regular);
      };

      await Promise.all([addOld(fleet, oldAhead), addOld(fleet, oldAhead)]);
      await untilMoreRuns(fleet, 2, regular);
      await rollTo(addNew, newAhead);
      await rollTo(addOld, oldAhead);
      await rollTo(addNew, newAhead);

      expectNoTickLost(fleet);
    },
  );

  it('a new replica that restarts beside old ones neither repeats their ticks nor reports them as missed', async () => {
    const fleet = await ProcessFleet.of(allJobs);
    const first = await addNew(fleet);
    await untilMoreRuns(first, 2);
    const old = await addOld(fleet, HEAD_START_MS);
    await untilMoreRuns(old, 2);

    // The old replica runs the next ticks alone, so no new replica sees them.
    await first.stop();
    await untilMoreRuns(old, 3);
    await (await addNew(fleet)).settle();

    expectNoTickLost(fleet);
  });

  // For a job of every second, the next tick corrects a wrong record. A daily job shows the mistake.
  it.each([
    ['has seen the tick', false],
    ['was down at the tick', true],
  ])(
    'a daily tick that an old replica has run is neither repeated nor missed, if the new replica %s',
    async (_, isDown) => {
      const jobs = [
        { name: 'short' },
        { name: 'short-made-up', options: CATCH_UP },
        { name: 'long', work: 2_000 },
        { name: 'long-made-up', work: 2_000, options: CATCH_UP },
      ];
      const { fleet, due } = await startBeforeTick(jobs, async (starting) => {
        const [, added] = await Promise.all([addOld(starting, HEAD_START_MS), addNew(starting)]);
        await starting.untilRecorded();
        if (isDown) await added.stop();
      });
      await eventually(() => jobs.every(({ name }) => fleet.lines('finished', name).length > 0));

      if (isDown) await addNew(fleet);
      await fleet.settle();
      await fleet.stopAll();
      await fleet.server.command('DEL', 'none', ...((await fleet.server.command('KEYS', 'lock:*@*')) as string[]));
      await (await addNew(fleet)).settle();

      const found = jobs.map(({ name }) => ({ name, ticks: fleet.ticksOf(name), warnings: fleet.warningsAbout(name) }));
      expect(found).toEqual(jobs.map(({ name }) => ({ name, ticks: [due], warnings: [] })));
    },
  );

  it('a new replica restores its own next fire time after the last tick of an old one', async () => {
    const fleet = await ProcessFleet.of([{ name: 'export', schedule: EVERY_SECOND }]);
    const old = await addOld(fleet);
    await fleet.add({ jobs: [{ name: 'export', schedule: DISTANT_PATTERN }] });
    // Four more runs of the old replica give the new replica time to finish its startup.
    await untilMoreRuns(old, 4, fleet.jobs);
    await old.stop();

    const { locks } = await startHttpApp({ lock: { connection: fleet.server.url, keyPrefix: 'lock:' } });
    const nextTick = async (): Promise<number> =>
      (await locks.internals.jobs.records.describe('export'))?.nextTick ?? 0;
    await eventually(async () => (await nextTick()) > Date.now() + 3_600_000);
    expect(fleet.warningsAbout('export')).toEqual([]);
  });

  describe.each([
    ['a deploy', addOld, addNew],
    ['a rollback', addNew, addOld],
  ])('after %s', (_, addBefore, addAfter) => {
    it('a daily tick for which no replica was up is caught up once', async () => {
      const { fleet, due } = await startBeforeTick([{ name: 'made-up', options: CATCH_UP }], async (starting) => {
        await addBefore(starting);
        await starting.untilRecorded();
        await starting.stopAll();
      });

      await addAfter(fleet);
      await eventually(() => fleet.lines('succeeded', 'made-up').length > 0);
      await fleet.stopAll();
      await (await addBefore(fleet)).settle();

      expect(fleet.ticksOf('made-up')).toEqual([due]);
    });

    it('a run that the shutdown has cut off is repeated once', async () => {
      const job = { name: 'repeated', work: 'hangs in its first attempt', options: REPEAT } as const;
      const { fleet, due } = await startBeforeTick([job], addBefore, { shutdownGrace: 100 });
      await eventually(() => fleet.ticksOf('repeated').length > 0);

      await Promise.all([fleet.stopAll(), addAfter(fleet)]);
      await eventually(() => fleet.lines('succeeded', 'repeated').length > 0);
      await fleet.stopAll();
      await (await addBefore(fleet)).settle();

      expect(fleet.lines('began', 'repeated')).toMatchObject([1, 2].map((attempt) => ({ due, attempt })));
    });
  });

  it('an old replica obeys a pause from the dashboard, and runs the job again when it is resumed', async () => {
    const [paused, other] = ['paused', 'other'].map((name) => ({ name, schedule: EVERY_SECOND })) as [JobPlan, JobPlan];
    const fleet = await ProcessFleet.of([paused, other]);
    // The dashboard only knows jobs that have a record.
    await untilMoreRuns(await addNew(fleet), 1, [paused]);
    await fleet.stopAll();
    const old = await addOld(fleet);
    await untilMoreRuns(old, 1, [paused]);

    const dashboard = RedisLockDashboardModule.forRoot({
      guards: [{ canActivate: () => true }],
      allowJobControl: true,
    });
    const app = await startHttpApp({
      lock: { connection: fleet.server.url, keyPrefix: 'lock:' },
      imports: [dashboard],
    });
    const post = async (route: string): Promise<string> => {
      const body = JSON.stringify({ name: paused.name, ms: 3_600_000 });
      const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
      return ((await (await fetch(`${app.url}/locks/${route}`, init)).json()) as { outcome: string }).outcome;
    };

    await eventually(async () => (await post('pause')) === 'paused');
    const pausedAt = Date.now();
    await untilMoreRuns(old, 3, [other]);
    expect(old.lines('began', paused.name).filter(({ at }) => at > pausedAt)).toEqual([]);

    expect(await post('resume')).toBe('resumed');
    await untilMoreRuns(old, 2, [paused]);
  });

  it.each(['lock:', ''])('its list() shows no record as a lock, with the keyPrefix %j', async (prefix) => {
    // This job has a record, but no tick during the test, and so no lock.
    const jobs = [{ name: 'yearly', schedule: DISTANT_PATTERN }];
    const fleet = await ProcessFleet.of(jobs, { keyPrefix: prefix });
    await fleet.server.command('ACL', 'SETUSER', 'locks', '+scan', ...(prefix === '' ? ['~*', '&*'] : []));
    await (await addNew(fleet)).settle();
    await fleet.untilRecorded();

    const old = await fleet.add({ library: older.library, jobs: [] });
    old.program.kill('SIGUSR2');
    await old.program.printed(/"list".*\n/u);

    const keys = old.lines('list')[0]?.keys ?? [];
    expect(keys).toContainEqual(expect.stringMatching(/^pulse@/u));
    expect(keys.filter((key) => !/^pulse(?:@[\d:.TZ-]+)?$/u.test(key))).toEqual([]);
  });
});
