import { describe, expect, it } from '@jest/globals';
import { Cron, Interval, Timeout } from '@nestjs/schedule';
import { CronJob } from 'cron';
import { LockLostError, LockNotAcquiredError } from 'nestjs-redis-lock';
import { eventually } from '../../../support/eventually.js';
import { Fleet, lastTick, NAME, nextTick, Retry, type FleetInit, type LockModules, type Replica } from './fleet.js';

const HOUR = 3_600_000;
const EVERY_SECOND = '* * * * * *';
const CATCH_UP = { catchUp: HOUR };
const REPEAT = { catchUp: HOUR, onInterrupted: 'repeat' } as const;
const ONE_OF_THREE = ['skipped: elsewhere', 'skipped: elsewhere', 'succeeded'];

/** What jobs do on every store. `newModules` makes the lock modules of a fleet that has seen no job yet. */
export function describeJobs(store: string, newModules: () => LockModules, { isQuorum = false } = {}): void {
  const start = (count: number, init?: FleetInit): Promise<Fleet> => new Fleet(newModules(), init).start(count);

  describe.each([
    ['no options', {}],
    ['catchUp: 0', { catchUp: 0 }],
    ['catchUp', CATCH_UP],
    ["onInterrupted: 'repeat'", REPEAT],
    ['minHold: 0', { minHold: 0 }],
    ['options that are undefined', { onBusy: undefined, ttl: undefined, minHold: undefined, catchUp: undefined }],
  ])(`${store}: a job with %s`, (_, given) => {
    const options = given as FleetInit['options'];

    it('runs each tick once on replicas that fire at the same moment, and records it', async () => {
      const fleet = await start(3, { options });
      const { locks } = fleet.replicas[0]!;
      expect(await locks.lastRun(NAME)).toBeNull();

      const first = nextTick();
      await fleet.fire(first);
      await eventually(() => nextTick() > first);
      const second = nextTick();
      await fleet.fire(second);

      // On a busy machine, a tick may pass between `first` and `second`. Nobody fires it, so it is reported as missed.
      const unfired = fleet.events.filter(({ due }) => due > first && due < second).map(() => 'missed: down');
      expect(fleet.outcomes).toEqual([...ONE_OF_THREE, ...ONE_OF_THREE, ...unfired].sort());
      expect(fleet.runs).toHaveLength(2);
      expect(fleet.warnings).toHaveLength(unfired.length);
      expect(fleet.log.at('debug').filter((line) => line.includes('another replica has it'))).toHaveLength(4);
      expect(await locks.lastRun(NAME)).toEqual({
        due: second,
        startedAt: expect.any(Number),
        endedAt: expect.any(Number),
        state: 'succeeded',
        attempt: 1,
        owner: expect.stringContaining(`:${process.pid}:`),
      });
    });

    it('does not run a tick again after its run has removed the job', async () => {
      const fleet = await start(3);
      const tick = { catchUp: options?.catchUp, minHold: options?.minHold, due: new Date(nextTick()) };
      for (const { locks } of fleet.replicas) await locks.runOnce('mail', tick, () => locks.removeJob('mail'));

      expect(fleet.outcomes).toEqual(ONE_OF_THREE);
      expect(await fleet.replicas[0]!.locks.internals.jobs.records.describe('mail')).toBeUndefined();
    });

    it('never repeats a run that throws', async () => {
      const fleet = await start(2, { options });
      fleet.work = () => Promise.reject(new Error('The database is down.'));
      await fleet.fire(nextTick());

      expect(fleet.outcomes).toEqual(['failed', 'skipped: elsewhere']);
      expect(await fleet.replicas[0]!.locks.lastRun(NAME)).toMatchObject({ state: 'failed', attempt: 1 });
      await eventually(() => fleet.log.at('error').includes('The database is down.'));
    });
  });

  describe(`${store}: a long job`, () => {
    async function startLongRun(options?: FleetInit['options'], firstTick = lastTick) {
      const fleet = await start(2, { options });
      const [due, finish] = [firstTick(), fleet.blockNextRun()];
      const running = fleet.fire(due);
      await eventually(() => fleet.runs.length === 1);
      const other = fleet.replicas.find((replica) => replica !== fleet.runs[0])!;
      return { fleet, due, finish, running, other };
    }

    it('causes later ticks to be missed with catchUp: 0, with one warning', async () => {
      const { fleet, due, finish, running, other } = await startLongRun({ catchUp: 0 });
      await Promise.all([other.fire(due + 1_000), other.fire(due + 2_000)]);

      expect(await other.locks.lastRun(NAME)).toMatchObject({ due, state: 'running', endedAt: undefined });
      finish();
      await running;
      expect(fleet.outcomes).toEqual(['missed: overlap', 'missed: overlap', 'skipped: elsewhere', 'succeeded']);
      expect(fleet.warnings).toEqual([
        expect.stringMatching(/"export" has missed.*The run that began(?=.*catchUp)(?=.*maxHold)/u),
      ]);
    });

    it('is followed by the latest tick only', async () => {
      const { fleet, due, finish, running, other } = await startLongRun({}, nextTick);
      // On a quorum, the manual allows a doubled or lost report if two replicas write it at the same moment.
      const second = fleet.fire(due + 1_000, isQuorum ? [other] : fleet.replicas);
      const third = fleet.fire(due + 2_000);
      await second;
      // The test has fired the ticks early. With a real scheduler, the run would last until the dropped tick is due.
      await eventually(() => Date.now() > due + 1_000);
      finish();
      await Promise.all([running, third]);

      expect(fleet.runs).toHaveLength(2);
      expect(await other.locks.lastRun(NAME)).toMatchObject({ due: due + 2_000, state: 'succeeded' });
      expect(fleet.events.filter(({ outcome }) => outcome === 'missed')).toMatchObject([{ due: due + 1_000 }]);
    });

    it('makes a standby warn of a tick whose claimant is gone', async () => {
      const { fleet, due, other } = await startLongRun(CATCH_UP);
      await eventually(() => fleet.outcomes.includes('skipped: elsewhere'));
      await other.locks.acquire(`${NAME}@${new Date(due + 1_000).toISOString()}`, { metadata: `tick ${due + 1_000}` });
      const refusals: unknown[] = [];
      other.locks.events$.subscribe((event) => event.type === 'busy' && event.keys[0] === NAME && refusals.push(event));
      const standby = other.fire(due + 1_000);
      await eventually(() => refusals.length > 0);
      void other.fire(due + 2_000);
      await standby;

      expect(fleet.warnings).toEqual([expect.stringMatching(/"export" has missed.*has not released/u)]);
    });

    it('keeps a manual call out, with a warning', async () => {
      const { fleet, other } = await startLongRun();

      expect(await other.call()).toBeUndefined();
      await expect(other.locks.acquire(NAME, { wait: 0 })).rejects.toThrow(LockNotAcquiredError);
      expect(fleet.runs).toHaveLength(1);
      expect(fleet.warnings).toEqual([expect.stringMatching(/A call to job "export" from your code did not run/u)]);
    });

    it('is reported once if its replica shuts down, and is not repeated by default', async () => {
      const { fleet, due, other } = await startLongRun(CATCH_UP);
      await eventually(() => fleet.outcomes.includes('skipped: elsewhere'));
      await fleet.runs[0]!.app.close();

      expect(await other.locks.lastRun(NAME)).toMatchObject({ due, state: 'interrupted', attempt: 1 });
      await other.fire(due + 1_000);
      expect(fleet.outcomes).toEqual(['interrupted', 'skipped: elsewhere', 'succeeded']);
      expect(fleet.warnings).toEqual([expect.stringMatching(/"export".*was interrupted.*onInterrupted: 'repeat'/u)]);
    });

    it("runs again with 'repeat' after each shutdown that cuts it off", async () => {
      const { fleet, due, other } = await startLongRun(REPEAT);
      const third = await fleet.add();
      void third.fire(due);
      fleet.blockNextRun();

      await fleet.runs[0]!.app.close();
      await eventually(() => fleet.runs.length === 2);
      const survivor = fleet.runs[1] === other ? third : other;
      expect(await survivor.locks.lastRun(NAME)).toMatchObject({ due, state: 'running', attempt: 2 });

      await fleet.runs[1]!.app.close();
      await eventually(async () => (await survivor.locks.lastRun(NAME))?.state === 'succeeded');
      expect(await survivor.locks.lastRun(NAME)).toMatchObject({ due, attempt: 3 });
      expect(fleet.outcomes).toContain('succeeded');
    });

    it("is not repeated with 'repeat' if an operator releases its lock", async () => {
      const { fleet } = await startLongRun(REPEAT);
      await fleet.runs[0]!.locks.forceRelease(NAME);

      await eventually(() => fleet.events.length === 2);
      expect(fleet.outcomes).toEqual(['interrupted', 'skipped: elsewhere']);
    });

    it("fails at its maxHold, and is not repeated with 'repeat'", async () => {
      const fleet = await start(2, { options: { ...REPEAT, maxHold: 200, ttl: 1_500 } });
      fleet.blockNextRun();
      void fleet.fire(lastTick());

      await eventually(() => fleet.events.length === 2);
      expect(fleet.outcomes).toEqual(['failed', 'skipped: elsewhere']);
      expect(fleet.events).toContainEqual(expect.objectContaining({ error: expect.any(LockLostError) }));
      expect(fleet.runs).toHaveLength(1);
    });
  });

  describe(`${store}: a manual call`, () => {
    it('runs after a tick, from within a run, and under the lock of the job', async () => {
      const fleet = await start(1);
      const replica = fleet.replicas[0]!;
      fleet.work = () => (fleet.runs.length === 1 ? replica.call() : 'done');

      await replica.fire(lastTick());
      expect(await replica.call()).toBe('done');
      expect(await replica.locks.withLock(NAME, { wait: 0 }, () => replica.call())).toBe('done');
      expect(fleet.runs).toHaveLength(4);
      expect(fleet.warnings).toEqual([]);
    });

    it('retries a tick on the replica that ran it', async () => {
      const fleet = await start(3, { between: [Retry] });
      fleet.work = () => (fleet.runs.length < 3 ? Promise.reject(new Error('Not yet.')) : 'done');
      await fleet.fire(lastTick());

      expect(fleet.runs).toEqual([fleet.runs[0], fleet.runs[0], fleet.runs[0]]);
      expect(await fleet.replicas[0]!.locks.lastRun(NAME)).toMatchObject({ state: 'succeeded' });
    });
  });

  describe(`${store}: a tick at the wrong time`, () => {
    it('is refused if the clock of its replica is an hour ahead, with one warning', async () => {
      const fleet = await start(1);
      await fleet.fire(lastTick() + HOUR);
      await fleet.fire(lastTick() + HOUR + 5_000);

      expect(fleet.outcomes).toEqual(['missed: clock', 'missed: clock']);
      expect(fleet.warnings).toEqual([expect.stringMatching(/ahead of the clock of Redis.*minHold/u)]);
    });

    it('is refused without reporting the tick that a replica with the right clock is about to run', async () => {
      const fleet = await start(2);
      const [exact, ahead] = fleet.replicas as [Replica, Replica];
      const due = lastTick();
      await exact.fire(due - 1_000);

      await ahead.fire(due + HOUR);
      await exact.fire(due);

      expect(fleet.outcomes).toEqual(['missed: clock', 'succeeded', 'succeeded']);
      expect(fleet.warnings).toEqual([expect.stringMatching(/ahead of the clock of Redis/u)]);
    });

    it('is reported and does not run if a replica with a faster clock has superseded it', async () => {
      const fleet = await start(2);
      const due = lastTick();
      await fleet.replicas[1]!.fire(due - 1_000);
      await fleet.replicas[0]!.fire(due + 5_000);
      await fleet.replicas[1]!.fire(due);

      expect(fleet.outcomes).toEqual(['missed: down', 'skipped: elsewhere', 'succeeded', 'succeeded']);
    });

    it('is late after minHold, and still runs within catchUp', async () => {
      const { locks } = (await start(1)).replicas[0]!;
      const due = new Date(Date.now() - HOUR / 2);

      expect(await locks.runOnce('b', { due }, () => 1)).toEqual({ ran: false, reason: 'late' });
      expect(await locks.runOnce('a', { due, ...CATCH_UP }, () => 1)).toEqual({ ran: true, result: 1 });
      expect(await locks.runOnce('a', { due }, () => 1)).toEqual({ ran: false, reason: 'elsewhere' });
    });
  });

  describe(`${store}: with the real scheduler`, () => {
    it('each tick of @Cron() runs once', async () => {
      const fleet = await start(3, { schedule: Cron(EVERY_SECOND) });
      await eventually(() => fleet.outcomes.filter((outcome) => outcome === 'succeeded').length >= 2);

      const dues = fleet.events.filter(({ outcome }) => outcome === 'succeeded').map(({ due }) => due);
      expect(dues).toEqual([...new Set(dues)]);
      expect(dues.map((due) => due % 1_000)).toEqual(dues.map(() => 0));
      await eventually(() => fleet.outcomes.includes('skipped: elsewhere'));
    });

    it('@Interval() leaves at least 90 % of its period between two ticks that run', async () => {
      const fleet = await start(3, { schedule: Interval(400) });
      const since = performance.now();
      const before = fleet.runs.length;
      await eventually(() => fleet.runs.length >= before + 4);

      // Two of the four runs may have been claimed before `since`, so only two gaps of 360 ms are certain.
      expect(performance.now() - since).toBeGreaterThanOrEqual(2 * 360);
      expect(fleet.outcomes.filter((outcome) => outcome === 'skipped: elsewhere').length).toBeGreaterThan(3);
    });

    it('@Timeout() runs once on replicas that start together, and again when it is called manually', async () => {
      const fleet = await start(3, { schedule: Timeout(10) });
      await eventually(() => fleet.events.length === 3);
      expect(fleet.outcomes).toEqual(ONE_OF_THREE);

      // Within a second of the timer, a call still counts as the tick.
      await eventually(async () => (await fleet.replicas[2]!.call()) === 'done');
    });

    it.each([
      ['@Timeout()', Timeout(10)],
      ['@Interval()', Interval(1_500)],
    ])("an interrupted run of %s is repeated with 'repeat'", async (_, schedule) => {
      const fleet = new Fleet(newModules(), { schedule, options: { ...REPEAT, minHold: HOUR } });
      fleet.blockNextRun();
      await fleet.add();
      await eventually(() => fleet.runs.length === 1);
      await fleet.add();
      await fleet.runs[0]!.app.close();

      await eventually(() => fleet.outcomes.includes('succeeded'));
      expect(fleet.events.find(({ outcome }) => outcome === 'succeeded')).toMatchObject({ attempt: 2 });
    });

    it('runOnce() runs each tick of a CronJob once for each name', async () => {
      const fleet = await start(3);
      const results: unknown[] = [];
      const due = new Date(Date.now() + 300);
      for (const { locks } of fleet.replicas) {
        const job: CronJob = new CronJob(due, async () => {
          for (const name of ['a', 'b']) results.push(await locks.runOnce(name, { due: job }, () => name));
        });
        job.lastExecution = due;
        void job.fireOnTick();
      }

      await eventually(() => results.length === 6);
      expect(results.filter((result) => (result as { ran: boolean }).ran)).toEqual(
        expect.arrayContaining([
          { ran: true, result: 'a' },
          { ran: true, result: 'b' },
        ]),
      );
      expect(fleet.outcomes).toEqual([...ONE_OF_THREE, ...ONE_OF_THREE].sort());
    });
  });

  describe(`${store}: after all replicas were down at a tick`, () => {
    /** Starts and stops a replica before the job's daily tick, and resolves when that tick has passed. */
    async function missTick(options: FleetInit['options']) {
      const due = new Date(lastTick() + 2_000);
      const pattern = `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
      const fleet = new Fleet(newModules(), {
        schedule: Cron(pattern, { timeZone: 'UTC' }),
        options,
      });
      const { app, locks } = await fleet.add();
      await eventually(async () => (await locks.internals.jobs.records.list(1)).length === 1);
      await app.close();

      expect(Date.now()).toBeLessThan(due.getTime());
      await eventually(() => Date.now() > due.getTime());
      return { fleet, due: due.getTime() };
    }

    it('the tick runs once', async () => {
      const { fleet, due } = await missTick({});
      await Promise.all([fleet.add(), fleet.add()]);
      await eventually(() => fleet.outcomes.includes('succeeded'));

      const { locks } = await fleet.add();
      expect(await locks.lastRun(NAME)).toMatchObject({ due, state: 'succeeded' });
      expect(fleet.runs).toHaveLength(1);
      expect(fleet.warnings).toEqual([]);
    });

    it('the tick is reported once with catchUp: 0', async () => {
      const { fleet, due } = await missTick({ catchUp: 0, minHold: 1_000 });
      const [{ locks }] = await Promise.all([fleet.add(), fleet.add()]);
      await eventually(async () => (await locks.internals.jobs.records.list(1))[0]?.nextTick === due + 24 * HOUR);

      // This manual call waits for the job's lock, so it returns after both replicas have looked for missed ticks.
      await (await fleet.add()).call();
      expect(fleet.events.filter(({ outcome }) => outcome === 'missed')).toMatchObject([{ due, reason: 'down' }]);
      expect(fleet.warnings).toEqual([expect.stringMatching(/"export" has missed its tick.*Set catchUp/u)]);
    });
  });
}
