import { expect, it } from '@jest/globals';
import { runProgram } from '../../../support/run-program.js';
import { HEAVY_WORK_LIMIT_MS } from '../../../support/timeouts.mjs';

/** Enough seeds to cover every kind of plan ("weather"). `.ci/full simulation` runs more seeds, and other ones. */
const WORLDS = 27;

/** The expected result. On a violation, the output has the command that replays the failing seed instead. */
const NO_VIOLATION = { code: 0, output: expect.stringMatching(/ nothing went wrong\n$/u) };

/** Runs the simulation in a child process, because access to globals is several times slower inside Jest. */
async function simulateJobs(firstSeed: number, worlds: number) {
  const options = ['--kind', 'jobs', '--seeds', String(worlds), '--from', String(firstSeed)];
  const program = runProgram('chaos/simulation/run.ts', {}, ...options);
  const { code } = await program.exited;
  return { code, output: program.output() };
}

/**
 * These invariants check the history of each simulated world. The files in `invariants` have the details.
 *
 * - once: no tick runs twice, except as 'repeat' allows. A removal of its job is no exception. The ticks of a timer
 *   are `minHold` apart. "Run again" never repeats a tick that has succeeded, and neither does an older snapshot
 *   once a replica has put the record back. With the default `catchUp`, no new replica repeats a tick after a restart.
 * - no overlap: a run starts under its lock, after its start is recorded, and no other run holds the lock.
 * - only when due: no run starts too early, too late, after a later tick, or within `catchUpDelay`.
 * - reported: each tick that does not run is reported, and so is the end of each run.
 * - counted once: no missed tick and no run is reported twice.
 * - no false report: no tick that runs is reported as missed, and no run is reported with a wrong outcome.
 * - caught up: `catchUp` and 'repeat' start a tick as soon as a replica can, also after a pause, a long run or a
 *   rollback. 'repeat' also does so after the job was removed and added.
 * - keeps running: while all is well, each tick runs, and an interval follows its period.
 * - lastRun: `lastRun()` returns the latest run, in its true state.
 * - operator: a job whose latest tick has not run is in trouble in time, and no other job shows a missed tick. A job
 *   that a replica has becomes known again, with its next tick.
 * - no false alarm: once deploys and faults are over, a job that runs as the manual says is not in trouble.
 * - watermark: the record's watermark only moves forward.
 * - knows itself: the `RunningJob` of a run has the tick and the attempt that are in the record.
 * - removed: after `removeJob()`, no tick starts on that replica, and it leaves no record without `keepRecord`. A job
 *   that was removed everywhere stays gone, and so does a reminder that was removed anywhere after it was sent.
 * - `restarts.ts` adds to several of these: a run keeps its lock through a restart, and the ticks in the grace period
 *   run once and in order.
 * - no crash: nothing throws or rejects except the job itself.
 */
it(
  `jobs keep every guarantee in ${WORLDS} simulated worlds`,
  async () => {
    const ending = await simulateJobs(1, WORLDS);

    expect(ending).toEqual(NO_VIOLATION);
    // Make sure that the simulated jobs really ran. With few runs, the invariants would prove little.
    expect(Number(/(\d+) runs/u.exec(ending.output)?.[1])).toBeGreaterThan(WORLDS * 5);
  },
  HEAVY_WORK_LIMIT_MS,
);

// Random seeds rarely reach these cases. If the plans or the command order change, a seed may no longer reach its case.
it.each([
  ['a replica that has no record yet runs the first tick if its claimant dies', 925],
  ['a tick still runs if its process freezes after recording the start, and then adds the job again', 35_703],
  ['an interval that misses its tick in its second period shows as trouble in time', 502_413],
  ['a tick runs although its record is deleted while a quorum records its start', 81_233_078],
  ['on a quorum, a forced release just as a run starts may count as a crash', 501_921],
  ['one run may keep the old minHold when a deploy lengthens an interval', 779_424_177],
  ['minHold counts from the stalled call when Redis freezes during the claim of an interval', 81_232_899],
  ['"Run again" refuses a tick that succeeded on schedule after its manual run had crashed', 149_351_573],
  ['a job is known, but has no next tick, while a tick waits for a run that has outlasted its record', 627],
  ['the ticks of an interval stay whole milliseconds after a grace period', 342],
  ['an interval does not repeat its last run if its call changes ticks after a refused start', 8_047],
  ['a write that is resent after a freeze may bring a deleted record back', 149_355_313],
  ['a replica whose clock is behind keeps watching the ticks of an old schedule', 698_421_261],
  ['a forced release that a frozen server applies after its timeout may count as a crash', 698_422_024],
])(
  '%s (seed %i)',
  async (_, seed) => {
    expect(await simulateJobs(seed, 1)).toEqual(NO_VIOLATION);
  },
  HEAVY_WORK_LIMIT_MS,
);
