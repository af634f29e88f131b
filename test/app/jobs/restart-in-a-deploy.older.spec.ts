// Redis restarts during a job, while replicas of the last release and of this version run side by side.
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { prepare } from '../../chaos/torture/prepare.mjs';
import { eventually } from '../../support/eventually.js';
import { LAST_RELEASE } from '../../support/last-release.js';
import { startRedis } from '../../support/redis-server.js';
import { compileOnce } from '../../support/run-compiled.js';
import { EVERY_SECOND, expectNoTickTwice, HEAD_START_MS, ProcessFleet, startBeforeTick } from './replica-fleet.js';

const PERSISTENT = ['appendonly yes', 'appendfsync always'];

let older: ReturnType<typeof prepare>;

beforeAll(async () => {
  await compileOnce('app/jobs/job-replica.ts');
  older = prepare({ 'no-build': true, package: LAST_RELEASE });
});
afterAll(() => older.remove());
afterEach(expectNoTickTwice);

const libraryOf = (version: string): { library?: string } => (version === 'old' ? { library: older.library } : {});

it('no tick runs twice or is lost silently, if Redis restarts at each step of a deploy and its rollback', async () => {
  const job = { name: 'export', schedule: EVERY_SECOND, work: 600 };
  const redis = await startRedis({ settings: PERSISTENT });
  const fleet = await ProcessFleet.of([job], { connection: redis.url });
  const untilNextRun = async (): Promise<void> => {
    const runs = fleet.lines('began', job.name).length;
    await eventually(() => fleet.lines('began', job.name).length > runs);
  };

  await Promise.all([fleet.add(libraryOf('old')), fleet.add(libraryOf('old'))]);
  for (const version of ['new', 'new', 'old', 'old']) {
    await fleet.add(libraryOf(version));
    await untilNextRun();
    await redis.restart();
    await untilNextRun();
    await fleet.running[0]?.stop();
  }
  await untilNextRun();
  await fleet.stopAll();

  expect(fleet.silentGapsOf(job.name)).toEqual([]);
  expect(fleet.lines('finished', job.name)).toHaveLength(fleet.lines('began', job.name).length);
});

describe.each([
  ['a deploy', 'old', 'new'],
  ['a rollback', 'new', 'old'],
])('in %s', (_, runner, successor) => {
  it.each([
    ['with its data', PERSISTENT],
    ['empty', []],
  ])('a daily tick runs once, if Redis restarts %s during its run', async (_data, settings) => {
    const redis = await startRedis({ settings });
    const jobs = [
      { name: 'plain', work: 5_000 },
      { name: 'made-up', work: 5_000, options: { catchUp: 3_600_000 } },
    ];
    const start = (starting: ProcessFleet): Promise<unknown> =>
      Promise.all([
        starting.add({ ...libraryOf(runner), clockAhead: HEAD_START_MS }),
        starting.add(libraryOf(successor)),
      ]);
    const { fleet, due } = await startBeforeTick(jobs, start, { connection: redis.url });
    const hasAll = (kind: 'began' | 'skipped' | 'finished'): boolean =>
      jobs.every(({ name }) => fleet.lines(kind, name).length > 0);
    await eventually(() => hasAll('began') && hasAll('skipped'));

    await redis.restart();
    await fleet.add(libraryOf(successor));
    await eventually(() => hasAll('finished'));
    await fleet.running.find(({ plan }) => plan.clockAhead !== undefined)?.stop();
    await fleet.settle();

    expect(jobs.map(({ name }) => fleet.ticksOf(name))).toEqual([[due], [due]]);
  });
});
