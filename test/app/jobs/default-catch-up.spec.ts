// A cron job without options survives a restart or an outage of a minute.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Cron, Interval, Timeout } from '@nestjs/schedule';
import { CronJob } from 'cron';
import { LockTestControl } from 'nestjs-redis-lock/testing';
import { HOUR, MINUTE, nightly, nightlyCronJob, pass, SECOND, startAtNight, THREE } from './support/fake-time.js';
import { NAME, stopAll, type Fleet, type Replica } from './support/fleet.js';

const BOOT = 25 * SECOND;

type Options = { readonly catchUp?: number; readonly minHold?: number };
type AddReplica = (fleet: Fleet, options: Options) => Promise<Replica>;

function withCode(schedule: (replica: Replica, options: Options) => void): AddReplica {
  return async (fleet, options) => {
    const replica = await fleet.add({ schedule: Cron('* * * * *', { disabled: true }) });
    schedule(replica, options);
    return replica;
  };
}

const added = (cronJob: () => CronJob): AddReplica =>
  withCode(({ locks }, options) => locks.addJob('report', cronJob(), options, () => undefined));

/** Each job is due at three o'clock. */
const REGISTERED: [string, AddReplica][] = [
  ['@Cron()', (fleet, options) => fleet.add({ schedule: nightly(), options })],
  ['addJob()', added(nightlyCronJob)],
  ['addJob() for one date', added(() => new CronJob(THREE, () => {}))],
];
const ALL: [string, AddReplica][] = [
  ...REGISTERED,
  [
    'runOnce() with a CronJob',
    withCode(({ locks }, options) => {
      const due = nightlyCronJob();
      due.addCallback(async () => void (await locks.runOnce('report', { ...options, due }, () => undefined)));
      due.start();
    }),
  ],
];

/** Starts the replicas, and waits until just before their tick. */
async function startBeforeTick(add: AddReplica, count: number, options: Options = {}) {
  const { fleet } = await startAtNight(0, { module: { catchUpDelay: 2 * SECOND } });
  for (let started = 0; started < count; started += 1) await add(fleet, options);
  await pass(HOUR - 1);
  return { fleet, control: fleet.replicas[0]!.app.get(LockTestControl) };
}

async function outage(control: LockTestControl): Promise<void> {
  control.fail();
  await pass(MINUTE);
  control.recover();
  await pass(5 * MINUTE);
}

afterEach(() => void jest.useRealTimers());

describe.each(REGISTERED)('after a restart of a minute, the tick of %s', (_, add) => {
  it('runs once', async () => {
    const { fleet } = await startBeforeTick(add, 1);
    await stopAll(fleet);
    await pass(MINUTE + BOOT);
    for (let deploys = 0; deploys < 2; deploys += 1) {
      await add(fleet, {});
      await pass(2 * SECOND);
    }

    expect(fleet.events).toMatchObject([{ outcome: 'succeeded', due: THREE.getTime() }]);
    expect(fleet.warnings).toEqual([]);
  });

  it('does not run again if a replica with catchUp: 0 has run it', async () => {
    const { fleet } = await startBeforeTick(add, 1, { catchUp: 0 });
    await pass(SECOND);
    await stopAll(fleet);
    await pass(MINUTE);
    await add(fleet, {});
    await pass(5 * MINUTE);

    expect(fleet.outcomes).toEqual(['succeeded']);
  });
});

describe.each(ALL)('the tick of %s', (_, add) => {
  it('runs once after an outage of a minute', async () => {
    const { fleet, control } = await startBeforeTick(add, 2);
    await outage(control);

    expect(fleet.outcomes).toEqual(['skipped: elsewhere', 'succeeded']);
    expect(fleet.warnings).toEqual([]);
  });

  it('is missed in that outage with catchUp: 0', async () => {
    const { fleet, control } = await startBeforeTick(add, 1, { catchUp: 0 });
    await outage(control);

    expect(fleet.outcomes).toEqual(['missed: backend']);
  });

  it('does not hold up a shutdown while it waits for Redis', async () => {
    const { fleet, control } = await startBeforeTick(add, 1);
    control.fail();
    await pass(10 * SECOND);
    await stopAll(fleet);

    expect(fleet.outcomes).toEqual(['skipped: closed']);
  });
});

describe('a tick is missed', () => {
  it.each([
    ['after a longer restart', {}, 2 * MINUTE],
    ['after a short restart with catchUp: 0', { catchUp: 0 }, SECOND],
    ["after a short restart with onBackendError: 'run'", { onBackendError: 'run' } as const, SECOND],
  ])('%s', async (_, options, downtime) => {
    const { fleet } = await startAtNight(1, { options });
    await pass(HOUR - 1);
    await stopAll(fleet);
    await pass(downtime);
    await fleet.add();
    await pass(5 * MINUTE);

    expect(fleet.outcomes).toEqual(['missed: down']);
  });

  it.each([
    ['@Interval()', Interval(HOUR)],
    ['@Timeout()', Timeout(HOUR)],
  ])('in an outage under %s', async (_, schedule) => {
    const { fleet, control } = await startBeforeTick((each) => each.add({ schedule }), 1);
    await outage(control);

    expect(fleet.outcomes).toEqual(['missed: backend']);
  });

  it('in an outage if it is a Date, whose caller learns that after backendWait', async () => {
    const { first } = await startAtNight(1);
    first.app.get(LockTestControl).fail();
    const outcome = first.locks.runOnce('report', { due: new Date(), backendWait: SECOND }, () => undefined);
    await pass(SECOND);

    expect(await outcome).toEqual({ ran: false, reason: 'backend' });
  });
});

it.each([
  ['runs after a hold of a minute', MINUTE, 'succeeded'],
  ['is missed after a longer hold', 2 * MINUTE, 'missed: overlap'],
])('a tick that finds its lock held %s', async (_, minHold, outcome) => {
  const { fleet, first } = await startAtNight(1);
  await pass(HOUR - 1);
  await first.locks.withLock(NAME, { minHold }, () => undefined);
  await pass(5 * MINUTE);

  expect(fleet.outcomes).toEqual([outcome]);
});

it.each([
  ['is dropped', {}, 'skipped: elsewhere'],
  ['runs with an explicit catchUp', { catchUp: HOUR }, 'succeeded'],
])('if the app stops a job, the tick that waits for its lock %s', async (_, options, outcome) => {
  const cronJob = nightlyCronJob();
  const { fleet } = await startBeforeTick(
    added(() => cronJob),
    1,
    options,
  );
  await fleet.replicas[0]!.locks.withLock('report', { minHold: MINUTE }, () => undefined);
  await pass(10 * SECOND);
  await cronJob.stop();
  await pass(5 * MINUTE);

  expect(fleet.outcomes).toEqual([outcome]);
});

it('if the app stops a job, the tick that waits for Redis is dropped', async () => {
  const cronJob = nightlyCronJob();
  const { fleet, control } = await startBeforeTick(
    added(() => cronJob),
    1,
  );
  setTimeout(() => void cronJob.stop(), 10 * SECOND);
  await outage(control);

  expect(fleet.outcomes).toEqual(['skipped: elsewhere']);
});

it('a replica that loses the claim runs the tick if the claimant has died', async () => {
  const { fleet, first } = await startAtNight(1);
  await pass(HOUR - 1);
  await first.locks.withLock(`${NAME}@${THREE.toISOString()}`, { minHold: MINUTE }, () => undefined);
  await pass(SECOND);

  expect(fleet.outcomes).toEqual(['succeeded']);
});

it('a replica that loses the claim does not run the tick again if the record is lost', async () => {
  const { fleet, first } = await startAtNight(1);
  await pass(HOUR - 1);
  await first.locks.withLock(`${NAME}@${THREE.toISOString()}`, { minHold: MINUTE }, () => undefined);
  await pass(2);
  await first.locks.internals.jobs.records.remove(NAME);
  await pass(5 * MINUTE);

  expect(fleet.outcomes).toEqual(['skipped: elsewhere']);
});

it('a loop over runOnce() does not slow down on a replica that loses each claim', async () => {
  const names = Array.from({ length: 20 }, (_, tenant) => `sync:${tenant}`);
  const add = withCode(({ locks }) => {
    const due = nightlyCronJob();
    due.addCallback(async () => {
      for (const name of names) await locks.runOnce(name, { due }, () => undefined);
    });
    due.start();
  });
  const { fleet } = await startBeforeTick(add, 2);
  await pass(SECOND);

  expect(fleet.outcomes).toEqual([...names.map(() => 'skipped: elsewhere'), ...names.map(() => 'succeeded')]);
});

it('the replicas that lose the claim do not queue for the lock of the job', async () => {
  const { fleet } = await startAtNight(3);
  await pass(HOUR - 1);
  const lockEvents: string[] = [];
  for (const { locks } of fleet.replicas) {
    locks.events$.subscribe((event) => 'keys' in event && event.keys[0] === NAME && lockEvents.push(event.type));
  }
  // Unlike `pass()`, this fires all replicas before any of them gets a reply.
  jest.advanceTimersByTime(1);
  await pass(SECOND);

  expect(lockEvents).toEqual(['held', 'released', 'skipped', 'skipped']);
});

it('addJob() refuses a past date only if it is too late to run', async () => {
  const { first } = await startAtNight(1);
  const addFor = (age: number, options: Options) => () =>
    first.locks.addJob('reminder', new CronJob(new Date(Date.now() - age), () => {}), options, () => undefined);

  expect(addFor(2 * MINUTE, {})).toThrow(/catchUp/u);
  expect(addFor(SECOND, { catchUp: 0 })).toThrow(/catchUp/u);
  // Redis may have forgotten by now that another replica has run and removed this job.
  expect(addFor(10 * SECOND, { minHold: 5 * SECOND })).toThrow(/catchUp/u);
  expect(addFor(MINUTE, {})).not.toThrow();
});
