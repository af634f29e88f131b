import { afterEach, beforeAll, expect, it } from '@jest/globals';
import { eventually } from '../../support/eventually.js';
import { compileOnce } from '../../support/run-compiled.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { EVERY_SECOND, expectNoTickTwice, expectTicksToAddUp, startBeforeTick, type JobPlan } from './replica-fleet.js';

const DEPLOYS = 10;
const HOUR = 3_600_000;
const REPEAT = { catchUp: HOUR, onInterrupted: 'repeat' } as const;

const OF_EVERY_SECOND: readonly JobPlan[] = [
  { name: 'plain', schedule: EVERY_SECOND },
  { name: 'repeated', schedule: EVERY_SECOND, work: 700, options: REPEAT },
  { name: 'overlong', schedule: EVERY_SECOND, work: 1_800 },
];

beforeAll(() => compileOnce('app/jobs/job-replica.ts'));
afterEach(expectNoTickTwice);

it('ten rolling deploys in a row run no tick twice, lose none without a report, and let a long run finish', async () => {
  const { fleet, due } = await startBeforeTick(
    [...OF_EVERY_SECOND, { name: 'long', work: HOUR, options: REPEAT }],
    (starting) => starting.addSeveral(3),
    { shutdownGrace: 300 },
  );
  // The long job takes an hour, so each deploy interrupts it. On the last replicas it takes 2 s, so that it can finish.
  const lastJobs = fleet.jobs.map((job) => (job.name === 'long' ? { ...job, work: 2_000 } : job));
  const isLongRunGoing = (): boolean => fleet.running.some((replica) => replica.lines('began', 'long').length > 0);

  for (let deploy = 1; deploy <= DEPLOYS; deploy += 1) {
    await eventually(isLongRunGoing, HANG_TIMEOUT_MS);
    for (const replica of fleet.running) {
      await Promise.all([replica.stop(), fleet.add({ jobs: deploy === DEPLOYS ? lastJobs : fleet.jobs })]);
    }
  }
  await eventually(() => fleet.lines('succeeded', 'long').length > 0, HANG_TIMEOUT_MS);
  await fleet.settle();
  await fleet.stopAll();

  const attemptsOf = (kind: 'interrupted' | 'succeeded'): number[] =>
    fleet
      .lines(kind, 'long')
      .map(({ attempt = NaN }) => attempt)
      .sort((one, other) => one - other);
  const interrupted = attemptsOf('interrupted');
  expect(interrupted.length).toBeGreaterThanOrEqual(DEPLOYS);
  expect(interrupted).toEqual(interrupted.map((_, index) => index + 1));
  expect(attemptsOf('succeeded')).toEqual([interrupted.length + 1]);
  expect(fleet.lines('finished', 'long')).toMatchObject([{ due }]);
  expect(fleet.lines('missed', 'long')).toEqual([]);

  for (const { name } of OF_EVERY_SECOND) {
    expectTicksToAddUp(fleet, name);
    // The check above ends at the job's last run, so it only covers all deploys if the final replicas ran the job.
    expect(fleet.replicas.slice(-3).flatMap((replica) => replica.lines('began', name))).not.toEqual([]);
  }
  expect(fleet.accountOf('overlong').missed).not.toEqual([]);
  expect(fleet.lines('error')).toEqual([]);
});
