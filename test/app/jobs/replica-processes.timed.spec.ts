import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually } from '../../support/eventually.js';
import { compileOnce } from '../../support/run-compiled.js';
import {
  EVERY_SECOND,
  expectNoTickTwice,
  expectTicksToAddUp,
  ProcessFleet,
  HEAD_START_MS,
  startBeforeTick,
  type JobPlan,
} from './replica-fleet.js';

const HOUR = 3_600_000;
const REPEAT = { catchUp: HOUR, onInterrupted: 'repeat' } as const;

const addThree = (fleet: ProcessFleet): Promise<unknown> => fleet.addSeveral(3);

const attemptsOf = (fleet: ProcessFleet, kind: 'began' | 'finished', job: string): unknown[] =>
  fleet
    .lines(kind, job)
    .map(({ due, attempt }) => ({ due, attempt }))
    .sort((one, other) => Number(one.attempt) - Number(other.attempt));

beforeAll(() => compileOnce('app/jobs/job-replica.ts'));
afterEach(expectNoTickTwice);

describe('a tick that no replica can run', () => {
  const JOBS = [
    { name: 'made-up', options: { catchUp: HOUR } },
    { name: 'dropped', options: { catchUp: 0 } },
  ];

  it('runs once with catchUp after all replicas were down, and is reported once with catchUp: 0', async () => {
    // A tick only counts as missed after `minHold`, because until then a replica with a slow clock may still run it.
    const jobs = JOBS.map((job) => ({ ...job, options: { ...job.options, minHold: 1_000 } }));
    const { fleet, due } = await startBeforeTick(jobs, async (starting) => {
      await addThree(starting);
      await starting.untilRecorded();
      await starting.stopAll();
    });

    await fleet.addSeveral(3);
    await eventually(() => fleet.lines('succeeded', 'made-up').length > 0 && fleet.warningsAbout('dropped').length > 0);
    await fleet.settle();
    await fleet.stopAll();
    await (await fleet.add()).settle();

    expect(fleet.ticksOf('made-up')).toEqual([due]);
    expect(fleet.warningsAbout('made-up')).toEqual([]);
    expect(fleet.ticksOf('dropped')).toEqual([]);
    expect(fleet.warningsAbout('dropped')).toEqual([expect.stringMatching(/missed.*catchUp/u)]);
    expect(fleet.lines('missed', 'dropped')).toMatchObject([{ due, reason: 'down' }]);

    // The replicas have the least ACL permissions. INFO is optional.
    const denied = (await fleet.server.command('ACL', 'LOG')) as string[][];
    expect(denied.map((entry) => entry[entry.indexOf('object') + 1]).filter((name) => name !== 'info')).toEqual([]);
  });

  it('runs once with catchUp after Redis was down, and is reported by each replica with catchUp: 0', async () => {
    let restartServer = (): Promise<void> => Promise.resolve();
    const { fleet, due } = await startBeforeTick(JOBS, async (starting) => {
      await addThree(starting);
      await starting.untilRecorded();
      restartServer = await starting.stopServer();
    });
    await eventually(() => fleet.lines('missed', 'dropped').length === 3);
    expect(fleet.ticksOf('made-up')).toEqual([]);

    await restartServer();
    await eventually(() => fleet.lines('succeeded', 'made-up').length > 0);
    await fleet.settle();

    expect(fleet.ticksOf('made-up')).toEqual([due]);
    expect(fleet.lines('missed', 'made-up')).toEqual([]);
    expect(fleet.ticksOf('dropped')).toEqual([]);
    // Without Redis, the replicas cannot agree on which of them reports the miss.
    for (const replica of fleet.replicas) {
      expect(replica.warningsAbout('dropped')).toEqual([expect.stringMatching(/missed.*Redis.*catchUp/u)]);
    }
  });
});

describe('a run that is cut off', () => {
  it.each(['SIGKILL', 'SIGTERM'] as const)(
    "by %s is repeated once with 'repeat', and reported once",
    async (signal) => {
      const work = 'hangs in its first attempt';
      const ttl = 1_500;
      const { fleet, due } = await startBeforeTick(
        [
          { name: 'repeated', work, options: { ...REPEAT, ttl } },
          { name: 'reported', work, options: { ttl } },
        ],
        addThree,
        { shutdownGrace: 100 },
      );
      await eventually(() => fleet.ticksOf('repeated').length + fleet.ticksOf('reported').length === 2);

      const busy = fleet.replicas.filter((replica) => replica.lines('began').some(({ job }) => job !== 'pulse'));
      await Promise.all(busy.map((replica) => replica.stop(signal)));
      // A surviving replica repeats the run, before any new one starts.
      await eventually(() => fleet.lines('succeeded', 'repeated').length > 0);

      await fleet.addSeveral(2);
      await eventually(() => fleet.warningsAbout('reported').length > 0);
      await fleet.settle();

      expect(fleet.ticksOf('reported')).toEqual([due]);
      expect(attemptsOf(fleet, 'began', 'repeated')).toEqual([1, 2].map((attempt) => ({ due, attempt })));
      expect(attemptsOf(fleet, 'finished', 'repeated')).toEqual([{ due, attempt: 2 }]);
      for (const job of ['repeated', 'reported']) {
        expect(fleet.lines('interrupted', job)).toMatchObject([{ due }]);
        expect(fleet.warningsAbout(job).filter((text) => text.includes('interrupted'))).toHaveLength(1);
      }
    },
  );

  it('by the job itself has two attempts, so the third replica survives', async () => {
    const options = { ...REPEAT, ttl: 1_000 };
    const { fleet, due } = await startBeforeTick([{ name: 'fatal', work: 'kills its process', options }], addThree);
    await eventually(() => fleet.running.length <= 1);

    await fleet.add();
    await eventually(() => fleet.lines('interrupted', 'fatal').length >= 2);
    await fleet.settle();

    expect(attemptsOf(fleet, 'began', 'fatal')).toEqual([1, 2].map((attempt) => ({ due, attempt })));
    expect(fleet.lines('interrupted', 'fatal')).toHaveLength(2);
    expect(fleet.running).toHaveLength(2);
  });
});

describe('a job of every second', () => {
  const SHORT: readonly JobPlan[] = [
    { name: 'plain', schedule: EVERY_SECOND },
    { name: 'made-up', schedule: EVERY_SECOND, options: REPEAT },
  ];

  it('runs each tick once if one clock is an hour ahead, and one an hour behind', async () => {
    const fleet = await ProcessFleet.of(SHORT);
    const exact = await fleet.add();
    await eventually(() => SHORT.every(({ name }) => exact.lines('succeeded', name).length > 0));

    const [ahead] = await Promise.all([fleet.add({ clockAhead: HOUR }), fleet.add({ clockAhead: -HOUR })]);
    const first = Math.ceil(Date.now() / 1_000) * 1_000;
    const last = first + 3_000;
    await eventually(() => SHORT.every(({ name }) => exact.lines('began', name).some(({ due = 0 }) => due > last)));

    for (const { name } of SHORT) {
      expect(fleet.ticksOf(name).filter((due) => Math.abs(due - first) > HOUR / 2)).toEqual([]);
      expect(fleet.silentGapsOf(name)).toEqual([]);
      expect(fleet.ticksOf(name).filter((due) => due >= first && due <= last).length).toBeGreaterThan(0);
      expect(exact.lines('skipped', name)).toEqual([]);
      expect(ahead.warningsAbout(name)).toEqual([expect.stringMatching(/clock/u)]);
    }
  });

  it('reports a tick that is dropped because its replica shuts down while it waits for a long run', async () => {
    const fleet = await ProcessFleet.of([
      { name: 'long', schedule: EVERY_SECOND, work: 6_500, options: { catchUp: HOUR } },
    ]);
    const first = await fleet.add({ clockAhead: HEAD_START_MS });
    const second = await fleet.add();

    // Wait until a newer tick has replaced one that waited for the long run. The first replica now waits to run it.
    await eventually(() => first.lines('missed', 'long').length > 0 && second.lines('skipped', 'long').length > 0);
    await first.stop();
    const runs = fleet.ticksOf('long').length;
    await eventually(() => fleet.ticksOf('long').length > runs);

    expectTicksToAddUp(fleet, 'long');
    expect(fleet.gapsOf('long')).not.toEqual([]);
  });

  it('runs no tick twice in a rolling restart, and each tick has run or is reported', async () => {
    const jobs: readonly JobPlan[] = [
      ...SHORT,
      { name: 'busy', schedule: EVERY_SECOND, work: 700 },
      { name: 'overlong', schedule: EVERY_SECOND, work: 1_800 },
      { name: 'overlong-made-up', schedule: EVERY_SECOND, work: 1_800, options: REPEAT },
    ];
    const fleet = await ProcessFleet.of(jobs);

    for (const replica of await fleet.addSeveral(3)) {
      await replica.settle();
      await replica.stop();
      await fleet.add();
    }
    await fleet.settle();
    await fleet.stopAll();

    for (const { name } of jobs) {
      expectTicksToAddUp(fleet, name);
      expect(fleet.ticksOf(name).length).toBeGreaterThan(2);
      expect(fleet.lines('finished', name)).toHaveLength(fleet.ticksOf(name).length);
    }
    expect(fleet.gapsOf('overlong')).not.toEqual([]);
    expect(fleet.lines('error')).toEqual([]);
  });
});
