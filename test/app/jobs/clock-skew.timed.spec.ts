import { afterEach, expect, it } from '@jest/globals';
import { eventually } from '../../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { EVERY_SECOND, expectNoTickTwice, ProcessFleet, type Replica } from './replica-fleet.js';

const JOB = 'second';

/** Longer than the job's period, so a replica that joins with its clock this far ahead makes the others miss ticks. */
const SKEW_MS = 3_000;

afterEach(expectNoTickTwice);

async function untilMoreRuns(source: ProcessFleet | Replica): Promise<void> {
  const wanted = source.lines('succeeded', JOB).length + 3;
  await eventually(() => source.lines('succeeded', JOB).length >= wanted, HANG_TIMEOUT_MS);
}

it('each tick runs once or is reported once, although the clocks differ and a replica dies', async () => {
  const fleet = await ProcessFleet.of([{ name: JOB, schedule: EVERY_SECOND }]);
  await Promise.all([fleet.add(), fleet.add({ clockAhead: -SKEW_MS })]);
  await untilMoreRuns(fleet);

  const killed = await fleet.add({ clockAhead: SKEW_MS });
  await untilMoreRuns(killed);
  await killed.stop('SIGKILL');
  await untilMoreRuns(fleet);

  await untilMoreRuns(await fleet.add({ clockAhead: SKEW_MS }));
  await fleet.stopAll();

  // A killed replica may have died before it could report missed ticks: it only reports them once Redis has recorded
  // the start of its run. So the ticks between its last success and the interrupted run are not checked.
  const lastReported = Math.max(...killed.lines('succeeded', JOB).map(({ due = NaN }) => due));
  const cutOff = fleet.lines('interrupted', JOB)[0]?.due ?? -Infinity;
  const isCertain = (due: number): boolean => due <= lastReported || due >= cutOff;

  const { all, ran, missed } = fleet.accountOf(JOB);
  const accountedFor = [...ran, ...missed].sort((one, other) => one - other);
  expect(accountedFor.filter(isCertain)).toEqual(all.filter(isCertain));
  expect(missed).not.toEqual([]);
  expect(fleet.lines('error')).toEqual([]);
});
