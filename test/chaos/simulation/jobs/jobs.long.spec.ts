import { expect, it } from '@jest/globals';
import { runProgram } from '../../../support/run-program.js';
import { HEAVY_WORK_LIMIT_MS } from '../../../support/timeouts.mjs';

/** Each weather comes at least once, and most of them twice. `.ci/full simulation` has more worlds, and other seeds. */
const WORLDS = 27;

/**
 * These invariants judge the history of each world. The files in `invariants` quote the promises that they check.
 *
 * - once: no tick runs twice, except as 'repeat' allows. A removal of its job is no exception. The ticks of a timer
 *   are `minHold` apart. "Run again" never repeats a tick that has succeeded, and neither does an older snapshot
 *   once a replica has put the record back.
 * - no overlap: a run begins with its lock and its entry in the record, and no other run holds the lock.
 * - only when owed: no run begins too early, too late, after a later tick, or within `catchUpDelay`.
 * - reported: each tick that does not run is reported, and so is the end of each run.
 * - counted once: none of them is reported twice.
 * - no false report: no tick that runs is reported as missed, and no run with another end than it had.
 * - made up for: `catchUp` and 'repeat' begin a tick as soon as a replica can, also after a pause, a long run or a
 *   rollback. 'repeat' also does so after the job was removed and added.
 * - keeps running: while all is well, each tick runs, and an interval follows its period.
 * - lastRun: `lastRun()` returns the latest run, in its true state.
 * - operator: a job whose latest tick has not run is in trouble in time, and no other job shows a missed tick. A job
 *   that a replica has becomes known again, with its next tick.
 * - no false alarm: once deploys and faults are over, a job that runs as the manual says is not in trouble.
 * - mark: the mark of the record only moves forward.
 * - knows itself: the `RunningJob` of a run has the tick and the attempt that are in the record.
 * - removed: after `removeJob()`, no tick begins on that replica, and it leaves no record without `keepRecord`. A job
 *   that was removed everywhere stays gone, and so does a reminder that was removed anywhere after it was sent.
 * - no crash: nothing throws or rejects except the job itself.
 */
it(
  `jobs keep every promise in ${WORLDS} simulated worlds`,
  async () => {
    // In a process of its own, because global objects are several times slower inside a test.
    const program = runProgram(
      'chaos/simulation/run.ts',
      {},
      '--kind',
      'jobs',
      '--seeds',
      String(WORLDS),
      '--from',
      '1',
    );
    const { code } = await program.exited;
    const output = program.output();

    // A failure prints the command that replays its world.
    expect({ code, output }).toEqual({ code: 0, output: expect.stringMatching(/ nothing went wrong\n$/u) });
    // With fewer runs, the checks would prove little.
    expect(Number(/(\d+) runs/u.exec(output)?.[1])).toBeGreaterThan(WORLDS * 5);
  },
  HEAVY_WORK_LIMIT_MS,
);
