import { describe, expect, it } from '@jest/globals';
import type { Job } from '../../../../../lib/jobs/core/rules/job.js';
import {
  decodeRecord,
  encodeRecord,
  idOf,
  tombstoneOf,
  type JobRecord,
} from '../../../../../lib/jobs/core/rules/record-format.js';
import {
  isOlderThan,
  missedTickOf,
  positionOf,
  readTombstone,
  withoutRemovedStart,
} from '../../../../../lib/jobs/core/rules/record-view.js';
import { advanceWatermark } from '../../../../../lib/jobs/core/rules/tick-updates.js';
import { afterRun, HOUR, jobWith, REPEAT, RUN, T, tickAt, TIMER, viewOf } from '../sample-records.js';

const JOB = jobWith();
const DONE = afterRun(T, 'succeeded');
const RUNNING = afterRun(T, undefined);

const hours = (count: number): number => T + count * HOUR;

it.each<[string, stored: Partial<JobRecord>, seen: JobRecord, isOlder: boolean]>([
  ['is older if its next fire time is the tick that has run', { next: T }, DONE, true],
  ['is older if its next fire time is just after a timer tick that has run', { next: T + 5 }, DONE, true],
  ['is older if it has an earlier watermark', afterRun(hours(-1), 'succeeded'), DONE, true],
  ['is older if it lacks the end of the run', RUNNING, DONE, true],
  ['is older if its next fire time is a tick that the tombstone lists', { next: T }, { version: 10, begun: [T] }, true],
  ['is not older if it is empty', {}, DONE, false],
  ['is not older if it was made anew', { next: hours(1) }, DONE, false],
  ['is not older if it has a later watermark', { watermark: hours(1) }, DONE, false],
  ['is not older if it has the end of the run', DONE, RUNNING, false],
])('a record with a smaller version %s', (_, stored, seen, isOlder) => {
  expect(isOlderThan({ ...stored, version: 1 }, seen)).toBe(isOlder);
});

describe('the tick at the watermark', () => {
  const missed = advanceWatermark(JOB, viewOf(RUNNING), tickAt(hours(1))).record;

  it.each<[string, JobRecord, number | undefined]>([
    ['was missed if it has not started', missed, hours(1)],
    ['was missed if no run was ever recorded', advanceWatermark(JOB, viewOf({ version: 0 }), tickAt(T)).record, T],
    ['was not missed if it has started', DONE, undefined],
    ['does not count after a later manual run', { ...missed, run: { ...RUN, startedAt: hours(1.5) } }, undefined],
    ['was not missed in format 3', { version: 1, watermark: T, run: { ...RUN, due: 1, startedAt: 1 } }, undefined],
  ])('%s', (_, record, missedTick) => {
    expect(missedTickOf(decodeRecord(encodeRecord(record)))).toBe(missedTick);
  });
});

describe.each([
  ['a calendar', tickAt(T)],
  ['a timer', tickAt(T, TIMER)],
])('the tick of %s whose start was removed with the record', (_kind, tick) => {
  it.each<[string, JobRecord, ownRunId: string | undefined, position: string]>([
    ['is still unmet for the call that wrote the start', RUNNING, idOf(RUN), 'after the watermark'],
    ['has started for a call that wrote another start', RUNNING, 'b:1:x#1@0', 'before the watermark'],
    ['has started for a call that wrote no start', RUNNING, undefined, 'before the watermark'],
    ['has started if another replica has closed the run', afterRun(T, 'crashed'), idOf(RUN), 'before the watermark'],
    ['has started if it had an earlier attempt', afterRun(T, undefined, 1), idOf(RUN), 'before the watermark'],
  ])('%s', (_, removed, ownRunId, position) => {
    const view = { ...viewOf(tombstoneOf(removed)), removedRun: removed.run };
    expect(positionOf(JOB, withoutRemovedStart(view, ownRunId), tick)).toBe(position);
  });
});

it.each<[string, Partial<Job>, JobRecord, takesOver: boolean, keepsRun: boolean]>([
  ['keeps a run that is still going', REPEAT, RUNNING, true, true],
  ['keeps a crashed run', REPEAT, afterRun(T, 'crashed'), true, true],
  ['drops a run that the reader does not take over', REPEAT, RUNNING, false, false],
  ['drops a run that succeeded', REPEAT, DONE, true, false],
  ['drops a run that crashed twice', REPEAT, afterRun(T, 'crashed', 1), true, false],
  ['drops the run of a job that does not repeat', {}, afterRun(T, 'not begun'), true, false],
])('reading a tombstone %s', (...[, options, stored, takesOver, keepsRun]) => {
  expect(readTombstone(jobWith(options), stored, () => takesOver)).toEqual(keepsRun ? stored : tombstoneOf(stored));
});
