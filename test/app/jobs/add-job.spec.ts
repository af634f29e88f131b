import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { CronJob } from 'cron';
import {
  addReport,
  factsOf,
  HOUR,
  MINUTE,
  nightlyCronJob,
  pass,
  startEmpty,
  THREE,
  YESTERDAY,
} from './support/fake-time.js';
import { NAME, type Replica } from './support/fleet.js';

afterEach(() => void jest.useRealTimers());

describe('a job of addJob()', () => {
  it('runs each tick once, is caught up, repeated and run manually, and stops with its app', async () => {
    const { fleet } = await startEmpty(2);
    const seen: unknown[] = [];
    const cronJobs = fleet.replicas.map((replica) => addReport(replica, (run) => seen.push(factsOf(run))));
    await pass(HOUR);
    for (const { app } of fleet.replicas) await app.close();
    expect(cronJobs.map(({ isActive }) => isActive)).toEqual([false, false]);

    await pass(25 * HOUR);
    const hanging = await fleet.add();
    addReport(hanging, (run) => seen.push(factsOf(run)) && new Promise(() => {}));
    await pass(0);
    await hanging.app.close();
    const last = await fleet.add();
    addReport(last, (run) => seen.push(factsOf(run)));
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
    addReport(first, () => Promise.reject(new Error('The disk is full.')));
    await pass(HOUR);
    expect(fleet.outcomes).toEqual([]);

    await pass(23 * HOUR);
    expect(fleet.log.at('error')).toEqual(['Job "report" threw an error: The disk is full.']);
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

  it('is refused if its name exists, without a CronJob, and with wrong options', async () => {
    const { first } = await startEmpty(1);
    const { locks } = first;
    addReport(first, () => 1);

    expect(() => addReport(first, () => 1)).toThrow(/"report": this job already exists/u);
    expect(() => locks.addJob('a', '0 3 * * *' as never, {}, () => 1)).toThrow(/"cronJob" is "0 3 \* \* \*": pass a/u);
    expect(() => locks.addJob('a', new CronJob(new Date(0), () => {}), {}, () => 1)).toThrow(/1970.*in the future/u);
    expect(() => locks.addJob('a', nightlyCronJob(), { catchUp: '30d' }, () => 1)).toThrow(
      /at most a week.*up to a week\./u,
    );
    await expect(locks.removeJob(NAME)).rejects.toThrow('cannot remove a method under @OnOneReplica()');
  });
});
