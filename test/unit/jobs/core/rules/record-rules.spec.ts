import { describe, expect, it } from '@jest/globals';
import { DATES, type Tick } from '../../../../../lib/jobs/core/rules/job.js';
import { newReceipt, withReceipt } from '../../../../../lib/jobs/core/rules/receipts.js';
import {
  decodeRecord,
  encodeRecord,
  idOf,
  tombstoneOf,
  type Ending,
  type JobRecord,
} from '../../../../../lib/jobs/core/rules/record-format.js';
import { nextVersion, type RunEnd } from '../../../../../lib/jobs/core/rules/record-update.js';
import {
  hasSucceeded,
  isOlderThan,
  missedTickOf,
  positionOf,
  withoutRemovedStart,
  type TickRange,
} from '../../../../../lib/jobs/core/rules/record-view.js';
import {
  crashOf,
  endRun,
  rememberSuccess,
  restoreStart,
  startRun,
  stopRun,
} from '../../../../../lib/jobs/core/rules/run-updates.js';
import { advanceWatermark } from '../../../../../lib/jobs/core/rules/tick-updates.js';
import { updateForOldReplica } from '../../../../../lib/jobs/core/state/old-replicas.js';
import { afterRun, HOUR, jobWith, RUN, T, tickAt, TIMER, viewOf } from '../sample-records.js';

const JOB = jobWith();
const DONE = afterRun(T, 'succeeded');
const RUNNING = afterRun(T, undefined);

const hours = (count: number): number => T + count * HOUR;

describe('a success', () => {
  const success: RunEnd = { run: DONE.run!, ending: 'succeeded' };
  const manual = { due: T, wait: 0 };
  const later = afterRun(hours(99), 'succeeded');

  it.each<[string, Partial<RunEnd>, holdsLock: boolean, isRemembered: boolean]>([
    ['of a call with a due is remembered', { manual }, true, true],
    ['of a repetition is remembered', { run: { ...success.run, attempt: 2 } }, true, true],
    ['that follows a manual run of its tick is remembered', { followsSameTick: true }, true, true],
    ['that is recorded late is remembered', {}, false, true],
    ['of an ordinary tick needs no receipt', {}, true, false],
    ['is needed for a receipt', { manual, ending: 'failed' }, true, false],
  ])('%s', (_, end, holdsLock, isRemembered) => {
    expect(hasSucceeded(rememberSuccess(later, { ...success, ...end }, holdsLock), T)).toBe(isRemembered);
  });

  it('is only forgotten after 16 others, however many reports follow', () => {
    const ticks = Array.from({ length: 17 }, (_, count) => hours(count));
    let record = later;
    for (const due of ticks) {
      record = rememberSuccess(record, { ...success, run: { ...success.run, due } }, false);
      record = withReceipt(record, newReceipt());
    }

    expect(ticks.filter((due) => !hasSucceeded(record, due))).toEqual([T]);
  });

  it.each([
    [true, 'succeeded'],
    [false, 'crashed'],
  ])('with isAgain: %s leaves a tick that has crashed as %s', (isAgain, ending) => {
    const end = { ...success, run: { ...success.run, startedAt: T + 1 }, manual: { ...manual, isAgain } };
    expect(endRun(afterRun(T, 'crashed'), end).record.progress?.ending).toBe(ending);
  });
});

describe('the watermark', () => {
  it.each<[string, JobRecord, Tick, firstMissed: number | undefined, reportedHere?: TickRange]>([
    ['passes nothing on its way to the next tick', DONE, tickAt(hours(1)), undefined],
    ['reports the first of the ticks that it passes', DONE, tickAt(hours(3)), hours(1)],
    ['passes nothing at the first tick of a job', { version: 0 }, tickAt(hours(3)), undefined],
    ['passes the ticks since the first startup', { version: 1, next: hours(2) }, tickAt(hours(3)), hours(2)],
    ['passes nothing before the stored next fire time', { ...DONE, next: hours(24) }, tickAt(hours(3)), undefined],
    ['knows no ticks between two Dates', { ...DONE, next: undefined }, tickAt(hours(3), DATES), undefined],
    ['lets a timer be late by less than a period', DONE, tickAt(hours(1.9), TIMER), undefined],
    ['reports a timer that is late by a period', DONE, tickAt(hours(2), TIMER), hours(1)],
    ['skips what this process has reported', DONE, tickAt(hours(3)), undefined, { from: hours(1), to: hours(2) }],
    [
      'passes no timer tick that is only claimed late',
      DONE,
      { ...tickAt(hours(1), TIMER), calledAt: hours(3) },
      undefined,
    ],
    ['reports what came after that', DONE, tickAt(hours(3)), hours(2), { from: hours(1), to: hours(1) }],
    ['reports what came before that', DONE, tickAt(hours(3)), hours(1), { from: hours(2), to: hours(2) }],
  ])('%s', (...[, record, tick, firstMissed, reportedHere]) => {
    const recordUpdate = advanceWatermark(JOB, { ...viewOf(record, tick.due), reportedHere }, tick);

    expect(recordUpdate.reports).toEqual(firstMissed === undefined ? [] : [{ kind: 'down', due: firstMissed }]);
    expect(recordUpdate.record).toMatchObject({ watermark: tick.due, progress: undefined });
  });

  it('of a timer has the times of Redis', () => {
    const { record } = advanceWatermark(JOB, viewOf(DONE, hours(2), 5_000), tickAt(hours(2), TIMER));
    expect(record).toMatchObject({ calledAt: hours(2) - 5_000, next: hours(3) - 5_000 });
  });
});

describe('the start of a run', () => {
  const start = (record: JobRecord, tick: Tick | undefined): JobRecord =>
    startRun(JOB, viewOf(record), tick, { due: tick?.due ?? 1, owner: 'b', startedAt: 1 }).record;

  it('advances the watermark to its tick', () => {
    const progress = { runId: 'b@1', attempt: 1, crashes: 0 };
    expect(start(DONE, tickAt(hours(1)))).toMatchObject({ watermark: hours(1), begun: [hours(1), T], progress });
  });

  it.each<[Ending, number]>([
    ['crashed', 1],
    ['shut down', 0],
    ['not begun', 0],
  ])('after one that has ended as "%s" counts %i crashes', (ending, crashes) => {
    const { progress, run } = start(afterRun(T, ending), tickAt(T));
    expect({ progress, run }).toMatchObject({ progress: { attempt: 2, crashes }, run: { due: T, attempt: 2 } });
  });

  it('for a manual call changes nothing but the last run', () => {
    expect(start(DONE, undefined)).toEqual({ ...DONE, run: expect.objectContaining({ owner: 'b' }) });
  });

  it('for a superseded tick leaves the watermark alone, and is remembered', () => {
    const { watermark, progress } = DONE;
    expect(start(DONE, tickAt(T - 1, DATES))).toMatchObject({ watermark, progress, begun: [T - 1, T] });
  });
});

describe('the end of a run', () => {
  const succeeded: RunEnd = { run: { ...RUN, state: 'succeeded' }, ending: 'succeeded' };
  const shutDown: RunEnd = { run: { ...RUN, state: 'interrupted' }, ending: 'shut down' };
  const afterManualCall = { ...afterRun(T, 'crashed'), run: { ...RUN, owner: 'b' } };

  it.each<[string, JobRecord, RunEnd, Ending, state: string, reports: number]>([
    ['is recorded', RUNNING, succeeded, 'succeeded', 'succeeded', 0],
    ['reports an interruption', RUNNING, shutDown, 'shut down', 'interrupted', 1],
    ['does not report it twice, but corrects it', afterRun(T, 'crashed'), shutDown, 'shut down', 'interrupted', 0],
    ['corrects a crash that was none', afterRun(T, 'crashed'), succeeded, 'succeeded', 'succeeded', 0],
    ['leaves a later manual call alone', afterManualCall, shutDown, 'shut down', 'running', 0],
    ['leaves a later tick alone', afterRun(hours(1), 'failed'), shutDown, 'failed', 'failed', 0],
    ['stays "stopped"', stopRun(RUNNING)!.record, crashOf(RUN), 'stopped', 'interrupted', 1],
  ])('%s', (_, before, end, ending, state, reports) => {
    const recordUpdate = endRun(before, end);

    expect(recordUpdate.record).toMatchObject({ progress: { ending }, run: { state } });
    expect(recordUpdate.reports).toHaveLength(reports);
  });

  it('is not changed by a forced release', () => {
    expect([stopRun(DONE), stopRun({ version: 0 })]).toEqual([undefined, undefined]);
  });
});

describe('a start that Redis has lost', () => {
  const later = { ...afterRun(hours(1), 'succeeded'), version: 2 };

  it.each<[string, stored: JobRecord, restored: JobRecord]>([
    ['is put back if there is no record', { version: 0 }, { ...RUNNING, version: 0 }],
    ['replaces an older record', { ...afterRun(hours(-1), 'failed'), version: 2 }, { ...RUNNING, version: 2 }],
    [
      'keeps a later watermark',
      { version: 1, watermark: hours(1) },
      { version: 1, watermark: hours(1), run: RUN, runFormat: 4 },
    ],
    ['keeps a later run', later, later],
  ])('%s', (_, stored, restored) => {
    expect(restoreStart(viewOf(stored), RUNNING)).toEqual(restored);
  });

  it('comes back without its watermark once the next tick is due', () => {
    expect(restoreStart(viewOf({ version: 0 }, hours(1)), RUNNING)).toEqual({ version: 0, run: RUN, runFormat: 4 });
  });
});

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
  const ofOldReplica = updateForOldReplica(JOB, viewOf(DONE, hours(1)), tickAt(hours(1)))!.record;

  it.each<[string, JobRecord, number | undefined]>([
    ['was missed if it has not started', missed, hours(1)],
    ['was missed if no run was ever recorded', advanceWatermark(JOB, viewOf({ version: 0 }), tickAt(T)).record, T],
    ['was not missed if it has started', DONE, undefined],
    ['does not count after a later manual run', { ...missed, run: { ...RUN, startedAt: hours(1.5) } }, undefined],
    ['was not missed if a replica without records has claimed it', ofOldReplica, undefined],
    ['was not missed in format 3', { version: 1, watermark: T, run: { ...RUN, due: 1, startedAt: 1 } }, undefined],
  ])('%s', (_, record, missedTick) => {
    expect(missedTickOf(decodeRecord(encodeRecord(record)))).toBe(missedTick);
  });
});

it.each<[string, JobRecord, token: number | undefined, version: number]>([
  ['grows by one without the lock', DONE, undefined, 11],
  ['is the fencing token under the lock', DONE, 500, 500],
  ['exceeds that of a writer without the lock even if the token is smaller', DONE, 5, 12],
  ['grows by three in a tombstone, to beat a rival write and its removal', { ...DONE, staysRemoved: true }, 5, 13],
  ['stays during a run of version 0.3.0', { ...RUNNING, runFormat: undefined }, undefined, 10],
])('the version of a record %s', (_, record, token, version) => {
  expect(nextVersion(record, token)).toBe(version);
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

describe('a record', () => {
  it('is read as it was written', () => {
    const record = { ...afterRun(T, 'shut down', 1), receipts: ['abc'] };
    expect(decodeRecord(encodeRecord(record))).toEqual(record);
  });

  it.each([
    ['running', 1, { crashes: 0, ending: undefined }],
    ['succeeded', 2, { crashes: 1, ending: 'succeeded' }],
    ['interrupted', 1, { crashes: 0, ending: 'crashed' }],
  ])('of format 3 is read whole, with a run that is %s in attempt %i', (state, attempt, progress) => {
    const fields = { next: hours(1), run: { ...RUN, state, attempt } };

    expect(decodeRecord({ version: 7, text: JSON.stringify({ tick: T, ...fields }) })).toEqual({
      ...fields,
      version: 7,
      watermark: T,
      progress: { runId: idOf(RUN), attempt, ...progress },
      begun: [T],
      receipts: [],
    });
  });
});
