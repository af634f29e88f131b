import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Controller, Get, Injectable } from '@nestjs/common';
import { Cron, Interval, ScheduleModule, Timeout } from '@nestjs/schedule';
import { CronJob } from 'cron';
import { CurrentRun, LockClosedError, LockLostError, OnOneReplica, type RunningJob } from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { deferred } from '../../support/deferred.js';
import { eventually } from '../../support/eventually.js';
import { startHttpApp } from '../../support/http-app.js';
import { around, Fleet, lastTick, NAME, Retry, testingModules, type FleetInit, type Replica } from './support/fleet.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const THREE = new Date('2030-01-01T03:00:00Z');
const YESTERDAY = new Date('2029-12-31T03:00:00Z');
const REPEAT = { catchUp: '6h', onInterrupted: 'repeat' } as const;
const NIGHTLY = (): MethodDecorator => Cron('0 3 * * *', { timeZone: 'UTC' });

const pass = (ms: number): Promise<void> => jest.advanceTimersByTimeAsync(ms);
const factsOf = (run?: RunningJob): unknown => run && { due: run.due, attempt: run.attempt, trigger: run.trigger };

const untilAborted = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    signal.addEventListener('abort', () => resolve());
  });

/** Replicas that start at two in the morning, under fake timers. Their job notes what it knows of its run. */
async function startAtNight(count: number, init: FleetInit = {}, modules = testingModules()) {
  jest.useFakeTimers({ now: THREE.getTime() - HOUR });
  const fleet = new Fleet(modules, { schedule: NIGHTLY(), ...init });
  const seen: unknown[] = [];
  fleet.work = (_, { locks }) => seen.push(factsOf(locks.currentRun())) && 'done';

  await fleet.start(count);
  await pass(0);
  return { fleet, seen, first: fleet.replicas[0]! };
}

afterEach(() => {
  jest.useRealTimers();
});

describe('a run knows', () => {
  it('its tick, and that it is on time, late or a repetition', async () => {
    const { fleet, seen, first } = await startAtNight(1, { options: REPEAT });
    await pass(HOUR);
    await first.app.close();

    await pass(26 * HOUR);
    const { work } = fleet;
    fleet.work = (lock, replica) => work(lock, replica) && new Promise(() => {});
    const second = await fleet.add();
    await pass(0);
    await second.app.close();
    await fleet.add();
    await pass(0);

    const due = new Date(THREE.getTime() + 24 * HOUR);
    expect(seen).toEqual([
      { due: THREE, attempt: 1, trigger: 'schedule' },
      { due, attempt: 1, trigger: 'catch-up' },
      { due, attempt: 2, trigger: 'catch-up' },
    ]);
  });

  it('itself while Redis is down and after maxHold, but not after it has returned', async () => {
    const { fleet, first } = await startAtNight(1, { options: { maxHold: MINUTE } });
    const looks: (RunningJob | undefined)[] = [];
    const afterRun = deferred();
    const look = (): unknown => looks.push(first.locks.currentRun());
    fleet.work = async () => {
      first.app.get(LockTestControl).fail();
      await new Promise((resolve) => {
        setTimeout(resolve, 2 * MINUTE);
      });
      look();
      void afterRun.promise.then(look);
    };
    await pass(HOUR + 3 * MINUTE);
    afterRun.resolve();
    await pass(0);

    expect(looks).toEqual([expect.objectContaining({ name: NAME, due: THREE }), undefined]);
    expect(looks[0]?.signal.reason).toBeInstanceOf(LockLostError);
  });

  it('its tick with passThrough, and the due of runNow()', async () => {
    const { seen, first } = await startAtNight(1, {}, () => RedisLockTestingModule.forRoot({ passThrough: true }));
    await pass(HOUR);

    expect(await first.locks.runNow(NAME, { due: YESTERDAY })).toEqual({ ran: true, result: 'done' });
    expect(seen).toEqual([
      { due: THREE, attempt: 1, trigger: 'schedule' },
      { due: YESTERDAY, attempt: 1, trigger: 'hand' },
    ]);
  });

  it("its tick if it runs without its lock, because of onBackendError: 'run'", async () => {
    const { seen, first } = await startAtNight(1, { options: { onBackendError: 'run' } });
    first.app.get(LockTestControl).fail();
    await pass(HOUR + MINUTE);

    expect(seen).toEqual([{ due: THREE, attempt: 1, trigger: 'schedule' }]);
  });

  it('itself as the second argument in runOnce(), and as a parameter with @CurrentRun(), also in a route', async () => {
    @Controller()
    class Poll {
      @Get('poll')
      @Cron(DISTANT_PATTERN)
      @OnOneReplica(NAME)
      async run(@CurrentRun() run: RunningJob): Promise<string> {
        return `${run.name} by ${run.trigger}`;
      }
    }
    const { url, locks } = await startHttpApp({ imports: [ScheduleModule.forRoot()], controllers: [Poll] });
    const due = new Date();

    expect(await (await fetch(`${url}/poll`)).text()).toBe('export by hand');
    expect(await locks.runNow(NAME)).toEqual({ ran: true, result: 'export by hand' });
    expect(await locks.runOnce('other', { due }, (_, run) => run.due)).toEqual({ ran: true, result: due });
  });
});

describe('a value for the parameter of @CurrentRun()', () => {
  @Injectable()
  class Export {
    @Cron(DISTANT_PATTERN)
    @OnOneReplica(NAME)
    async run(@CurrentRun() run?: RunningJob, passesOn = false): Promise<Date | undefined> {
      return passesOn ? this.run(run) : run?.due;
    }
  }

  it('is replaced, with one warning, unless it is the present run', async () => {
    const { app, log } = await startHttpApp({ imports: [ScheduleModule.forRoot()], providers: [Export] });
    const job = app.get(Export);
    const warnings = (): string[] => log.at('warn').filter((line) => line.includes('runNow('));

    await job.run(undefined, true);
    expect(warnings()).toEqual([]);

    const ofYesterday = { due: YESTERDAY } as RunningJob;
    expect([await job.run(ofYesterday), await job.run(ofYesterday)]).not.toContainEqual(YESTERDAY);
    expect(warnings()).toEqual([expect.stringContaining('Export.run')]);
  });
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

describe('a tick that inherits the async context of a run, as after setTime(),', () => {
  it.each([
    ['a tick', (first: Replica) => first.fire(Date.now() - 1_000)],
    ['runNow()', (first: Replica) => first.locks.runNow(NAME)],
  ])('is not a part of that run, which %s has started', async (_, startRun) => {
    const { fleet, first } = await startAtNight(1, { schedule: Cron('* * * * * *', { disabled: true }) });
    fleet.work = () => (fleet.runs.length === 1 ? first.fire(Date.now()) : undefined);
    void startRun(first);
    await pass(MINUTE);

    expect(fleet.outcomes).toEqual(['missed: overlap', 'succeeded']);
    expect(fleet.runs).toHaveLength(1);
  });
});

describe('an operator sees the latest tick as missed until the job runs again,', () => {
  const missedTickOf = async ({ locks }: Replica) => (await locks.internals.jobs.records.describe(NAME))?.missedTick;
  const SCHEDULES = [
    ['@Cron()', () => Cron('0 * * * *', { timeZone: 'UTC' })],
    ['@Interval()', () => Interval(HOUR)],
  ] as const;

  it.each(SCHEDULES)('if a run under %s hangs', async (_, schedule) => {
    const { fleet, first } = await startAtNight(1, { schedule: schedule() });
    const finish = fleet.blockNextRun();
    await pass(3 * HOUR + MINUTE);
    finish();
    await pass(MINUTE);
    expect(await missedTickOf(first)).toBe(THREE.getTime() + 2 * HOUR);

    await pass(HOUR);
    expect(await missedTickOf(first)).toBeUndefined();
  });

  it.each(SCHEDULES)('if no replica was up for a job under %s', async (_, schedule) => {
    const { fleet, first } = await startAtNight(1, { schedule: schedule() });
    await first.app.close();
    await pass(HOUR + 10 * MINUTE);
    const second = await fleet.add();
    await pass(MINUTE);
    expect(await missedTickOf(second)).toBe(THREE.getTime());

    await second.locks.runNow(NAME);
    expect(await missedTickOf(second)).toBeUndefined();
    await pass(HOUR);
    expect(fleet.runs).toHaveLength(2);
  });
});

it('the log names the job and the tick of a failed run', async () => {
  const { fleet } = await startAtNight(2);
  fleet.work = () => Promise.reject(new TypeError('The disk is full.'));
  await pass(HOUR);

  expect(fleet.warnings).toEqual([expect.stringMatching(`"${NAME}".*${THREE.toISOString()}.*TypeError`)]);
});

describe('at the signal of a shutdown, a job that', () => {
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

describe('runNow()', () => {
  it.each([
    ['@Cron()', NIGHTLY],
    ['@Interval()', () => Interval(HOUR)],
    ['@Timeout()', () => Timeout(HOUR)],
  ])('runs a job under %s each time, and leaves its tick alone', async (_, schedule) => {
    const { fleet, seen, first } = await startAtNight(2, { schedule: schedule() });
    await pass(HOUR - 1);
    const results = [await first.locks.runNow(NAME), await first.locks.runNow(NAME)];
    await pass(1);

    expect(results).toEqual([1, 2].map(() => ({ ran: true, result: 'done' })));
    expect(seen).toMatchObject([{ trigger: 'hand' }, { trigger: 'hand' }, { trigger: 'schedule' }]);
    expect(fleet.warnings).toEqual([]);
  });

  it('runs a failed tick again, through decorators that wait and retry', async () => {
    const later = around((call) => Promise.resolve().then(call));
    const { fleet, seen, first } = await startAtNight(1, { between: [later, Retry] });
    const { work } = fleet;
    fleet.work = () => Promise.reject(new TypeError('The disk is full.'));
    await pass(2 * HOUR);

    fleet.work = (lock, replica) => (work(lock, replica) && seen.length < 2 ? Promise.reject(new Error()) : 'done');
    await first.locks.runNow(NAME, { due: THREE });

    expect(seen).toEqual([1, 2].map(() => ({ due: THREE, attempt: 1, trigger: 'hand' })));
    const lastRun = await first.locks.lastRun(NAME);
    expect(lastRun).toMatchObject({ due: THREE.getTime(), state: 'succeeded' });
    expect(lastRun).not.toHaveProperty('error');
  });

  it('resolves with the reason, whatever onBusy says, and waits as long as it is asked to', async () => {
    const { fleet, first } = await startAtNight(1, { options: { onBusy: 'throw' } });
    const finish = fleet.blockNextRun();
    await pass(HOUR);

    const calls = [first.locks.runNow(NAME), first.locks.runNow(NAME, { wait: '1m' })];
    await pass(30_000);
    finish();
    expect(await Promise.all(calls)).toEqual([
      { ran: false, reason: 'overlap' },
      { ran: true, result: 'done' },
    ]);
  });

  it.each<[string, object, RegExp]>([
    ['exprot', {}, /"exprot": this app has no such job; pass one of "export"/u],
    [NAME, { due: '2030-01-01' }, /"due" is "2030-01-01": pass the scheduled time as a Date/u],
    [NAME, { due: new Date(NaN) }, /"due" is an invalid Date/u],
    [NAME, { catchUp: 1 }, /Unknown option "catchUp"/u],
  ])('refuses %j with %j', async (name, options, message) => {
    const { first } = await startAtNight(1);
    await expect(first.locks.runNow(name, options)).rejects.toThrow(message);
  });
});

describe('a job of addJob()', () => {
  const startEmpty = (count: number) => startAtNight(count, { schedule: Cron('0 0 1 7 *') });
  const nightly = (): CronJob => CronJob.from({ cronTime: '0 3 * * *', timeZone: 'UTC', onTick: () => {} });

  function add({ locks }: Replica, work: (run: RunningJob) => unknown): CronJob {
    const cronJob = nightly();
    locks.addJob('report', cronJob, REPEAT, (_, run) => work(run));
    return cronJob;
  }

  it('runs each tick once, is caught up, repeated and run manually, and stops with its app', async () => {
    const { fleet } = await startEmpty(2);
    const seen: unknown[] = [];
    const cronJobs = fleet.replicas.map((replica) => add(replica, (run) => seen.push(factsOf(run))));
    await pass(HOUR);
    for (const { app } of fleet.replicas) await app.close();
    expect(cronJobs.map(({ isActive }) => isActive)).toEqual([false, false]);

    await pass(25 * HOUR);
    const hanging = await fleet.add();
    add(hanging, (run) => seen.push(factsOf(run)) && new Promise(() => {}));
    await pass(0);
    await hanging.app.close();
    const last = await fleet.add();
    add(last, (run) => seen.push(factsOf(run)));
    await pass(0);
    await last.locks.runNow('report', { due: YESTERDAY });

    const due = new Date(THREE.getTime() + 24 * HOUR);
    expect(seen).toEqual([
      { due: THREE, attempt: 1, trigger: 'schedule' },
      { due, attempt: 1, trigger: 'catch-up' },
      { due, attempt: 2, trigger: 'catch-up' },
      { due: YESTERDAY, attempt: 1, trigger: 'hand' },
    ]);
  });

  it('catches up on nothing if it is new, and logs what it throws', async () => {
    const { fleet, first } = await startEmpty(1);
    await pass(2 * HOUR);
    add(first, () => Promise.reject(new Error('The disk is full.')));
    await pass(HOUR);
    expect(fleet.outcomes).toEqual([]);

    await pass(23 * HOUR);
    expect(fleet.log.at('error')).toEqual(['Job "report" threw an error: The disk is full.']);
  });

  it('leaves no record and no second run if it is removed during its run', async () => {
    const { fleet, first } = await startEmpty(2);
    const finish = deferred();
    const work = jest.fn(() => finish.promise);
    for (const replica of fleet.replicas) add(replica, work);
    await pass(HOUR);

    for (const { locks } of fleet.replicas) await locks.removeJob('report');
    finish.resolve();
    await pass(48 * HOUR);

    expect(work).toHaveBeenCalledTimes(1);
    expect(await first.locks.lastRun('report')).toBeNull();
    expect(fleet.log.at('warn', 'error')).toEqual([]);
    await expect(first.locks.runNow('report')).rejects.toThrow('no such job');
  });

  it('is not run again by a standby when another replica removes it', async () => {
    const { fleet } = await startEmpty(2);
    const finish = deferred();
    const work = jest.fn(() => finish.promise);
    for (const replica of fleet.replicas) add(replica, work);
    await pass(HOUR);

    await fleet.replicas[0]!.locks.removeJob('report');
    await pass(MINUTE);
    finish.resolve();
    await pass(HOUR);
    expect(work).toHaveBeenCalledTimes(1);
  });

  it('is caught up after it was removed with keepRecord in a shutdown', async () => {
    const { fleet, first } = await startEmpty(1);
    const work = jest.fn();
    add(first, work);
    await pass(MINUTE);
    await first.locks.removeJob('report', { keepRecord: true });
    await pass(2 * HOUR);
    expect(work).not.toHaveBeenCalled();

    add(await fleet.add(), work);
    await pass(MINUTE);
    expect(work).toHaveBeenCalledTimes(1);
  });

  it('runs the tick that was waiting when it was removed with keepRecord and added again', async () => {
    const { first } = await startEmpty(1);
    const work = jest.fn();
    add(first, work);
    await first.locks.withLock('report', { minHold: '2h' }, () => {});
    await pass(HOUR + MINUTE);

    await first.locks.removeJob('report', { keepRecord: true });
    add(first, work);
    await pass(2 * HOUR);
    expect(work).toHaveBeenCalledTimes(1);
  });

  it('leaves no record if a run fails after its job was replaced, and the new one was removed', async () => {
    const { first } = await startEmpty(1);
    const run = deferred();
    add(first, () => run.promise);
    await pass(HOUR);

    await first.locks.removeJob('report', { keepRecord: true });
    add(first, () => undefined);
    await first.locks.removeJob('report');
    await pass(0);
    run.reject(new Error('The tenant is gone.'));
    await pass(MINUTE);

    expect(await first.locks.lastRun('report')).toBeNull();
  });

  it('is removed by removeJob() as the callback of map(), which refuses other second arguments', async () => {
    const { locks } = (await startEmpty(1)).first;
    locks.addJob('report', nightly(), {}, () => 1);

    await expect(locks.removeJob('report', true as never)).rejects.toThrow('pass an object');
    await expect(locks.removeJob('report', { keep: true } as never)).rejects.toThrow('keepRecord');
    await Promise.all(['report'].map(locks.removeJob.bind(locks)));
    await expect(locks.runNow('report')).rejects.toThrow('no such job');
  });

  describe('for a date that has passed', () => {
    const remind = ({ locks }: Replica): void =>
      locks.addJob('reminder', new CronJob(THREE, () => {}), { catchUp: '6h' }, () => undefined);

    it.each([
      ['runs once within catchUp', 2, true, 'succeeded'],
      ['runs once if it is new', 2, false, 'succeeded'],
      ['is reported once after catchUp', 8, true, 'missed: down'],
      ['is reported once if it is new', 8, false, 'missed: down'],
    ])('%s', async (_title, hours, wasAdded, outcome) => {
      const { fleet, first } = await startEmpty(1);
      if (wasAdded) remind(first);
      await pass(MINUTE);
      await first.app.close();
      await pass(hours * HOUR);

      for (let deploys = 0; deploys < 2; deploys += 1) {
        remind(await fleet.add());
        await pass(MINUTE);
      }
      expect(fleet.outcomes).toEqual([outcome]);
      expect(fleet.log.at('error')).toEqual([]);
    });
  });

  it('does not run for a date that has passed if its CronJob is stopped', async () => {
    const { fleet, first } = await startEmpty(1);
    const cronJob = new CronJob(YESTERDAY, () => {});
    first.locks.addJob('reminder', cronJob, { catchUp: '2d' }, () => undefined);
    void cronJob.stop();
    await pass(MINUTE);

    expect(fleet.outcomes).toEqual([]);
  });

  it('is refused twice, without a CronJob, and with wrong options', async () => {
    const { first } = await startEmpty(1);
    const { locks } = first;
    add(first, () => 1);

    expect(() => add(first, () => 1)).toThrow(/"report": this job already exists/u);
    expect(() => locks.addJob('a', '0 3 * * *' as never, {}, () => 1)).toThrow(/"cronJob" is "0 3 \* \* \*": pass a/u);
    expect(() => locks.addJob('a', new CronJob(new Date(0), () => {}), {}, () => 1)).toThrow(/1970.*in the future/u);
    expect(() => locks.addJob('a', nightly(), { catchUp: '30d' }, () => 1)).toThrow(/at most a week.*up to a week\./u);
    await expect(locks.removeJob(NAME)).rejects.toThrow('cannot remove a method under @OnOneReplica()');
  });
});

describe('the record of a failed run', () => {
  class DiskError extends Error {}

  it.each<[thrown: unknown, name: string, withMessage: string]>([
    [new TypeError('a secret'), 'TypeError', 'TypeError: a secret'],
    [new DiskError('two\nlines'), 'DiskError', 'DiskError: two lines'],
    [new Error('x'.repeat(5_000)), 'Error', `Error: ${'x'.repeat(73)}…${'x'.repeat(119)}`],
    ['a secret', 'Thrown string', 'Thrown string: a secret'],
    [undefined, 'Thrown undefined', 'Thrown undefined'],
    [{ name: 'Ada' }, 'Object', 'Object'],
  ])(
    'has the name of its error, and the message only if the job asks for it: %#',
    async (thrown, name, withMessage) => {
      const { locks } = (await startAtNight(1)).first;
      const errorOf = async (job: string, options: object): Promise<unknown> => {
        await locks
          .runOnce(job, { due: new Date(), ...options }, () => Promise.reject(thrown as Error))
          .catch(() => undefined);
        return (await locks.lastRun(job))?.error;
      };

      expect([await errorOf('a', {}), await errorOf('b', { recordErrorMessage: true })]).toEqual([name, withMessage]);
    },
  );
});
