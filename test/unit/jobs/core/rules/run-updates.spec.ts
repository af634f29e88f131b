import { describe, expect, it } from '@jest/globals';
import { DATES, type Tick } from '../../../../../lib/jobs/core/rules/job.js';
import { newReceipt, withReceipt } from '../../../../../lib/jobs/core/rules/receipts.js';
import type { Ending, JobRecord } from '../../../../../lib/jobs/core/rules/record-format.js';
import type { RunEnd } from '../../../../../lib/jobs/core/rules/record-update.js';
import { hasSucceeded } from '../../../../../lib/jobs/core/rules/record-view.js';
import {
  crashOf,
  endRun,
  rememberSuccess,
  restoreStart,
  startRun,
  stopRun,
} from '../../../../../lib/jobs/core/rules/run-updates.js';
import { afterRun, HOUR, jobWith, RUN, T, tickAt, viewOf } from '../sample-records.js';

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
    ['is not remembered for a run that has failed', { manual, ending: 'failed' }, true, false],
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
    ['corrects a reported crash silently', afterRun(T, 'crashed'), shutDown, 'shut down', 'interrupted', 0],
    ['corrects a crash to a success', afterRun(T, 'crashed'), succeeded, 'succeeded', 'succeeded', 0],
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
      { version: 1, watermark: hours(1), run: RUN, runFormat: 4, begun: [T] },
    ],
    ['keeps a later run', later, later],
  ])('%s', (_, stored, restored) => {
    expect(restoreStart(viewOf(stored), RUNNING)).toEqual(restored);
  });

  it('comes back without its watermark once the next tick is due', () => {
    const restored = restoreStart(viewOf({ version: 0 }, hours(1)), RUNNING);
    expect(restored).toEqual({ version: 0, run: RUN, runFormat: 4, begun: [T] });
  });
});
