import { describe, expect, it } from '@jest/globals';
import { decide, type CallState, type Step } from '../../../../../lib/jobs/core/rules/decide.js';
import { DATES, type Job, type Tick } from '../../../../../lib/jobs/core/rules/job.js';
import { idOf, type JobRecord } from '../../../../../lib/jobs/core/rules/record-format.js';
import {
  afterRun,
  CATCH_UP,
  endedBy,
  HOUR,
  jobWith,
  MINUTE,
  REPEAT,
  RUN,
  T,
  tickAt,
  TIMER,
  UNMET,
  viewOf,
} from '../sample-records.js';

const TAKEN = new Error('The lock is taken.');

/** The default call: it has claimed the tick `T` right on time, and does not hold the job's lock yet. */
const CALL: CallState = {
  tick: tickAt(T),
  now: T,
  isClaimant: true,
  connectedAt: T - HOUR,
  isElsewhere: false,
  lockedAt: undefined,
  lockTimeout: undefined,
  ownRunId: undefined,
  isRunningHere: false,
  supersededBy: undefined,
  graceEndsAt: -Infinity,
  isClosing: false,
};

const LOCKED = { lockedAt: T };
const TIMED_OUT = { lockTimeout: TAKEN };
const dateAt = (due: number): Tick => tickAt(due, DATES);

type Case = [
  title: string,
  job: Partial<Job>,
  record: JobRecord,
  call: Partial<CallState>,
  step: string,
  clockSkewMs?: number,
];

function stepOf([, job, record, call, , clockSkewMs = 0]: Case): string {
  const state = { ...CALL, ...call };
  const step: Step = decide(jobWith(job), viewOf(record, state.now, clockSkewMs), state);
  return 'skip' in step ? `${step.kind}: ${step.skip.reason}` : step.kind;
}

const check = (...row: Case): void => expect(stepOf(row)).toBe(row[4]);
const table = (rows: Case[]): (readonly [string, Case])[] => rows.map((row) => [row[0], row]);

describe('a tick from before a restart of Redis', () => {
  const RESTART = T + 10_000;
  const DEFAULT = { catchUp: 90_000, isCatchUpDefault: true };
  const WAITED = { now: RESTART, connectedAt: RESTART, lockedAt: RESTART };
  const NEWCOMER = { ...WAITED, tick: { ...tickAt(T), calledAt: RESTART, isCatchUp: true } };
  const YIELDED = { ...NEWCOMER, lockedAt: undefined, yieldedAt: RESTART };

  it.each<[string, Partial<CallState>, string, Partial<Job>?, JobRecord?]>([
    ['runs where it has waited for Redis', WAITED, 'start'],
    ['runs after a claim was lost on the new server', { ...WAITED, lostClaimAt: RESTART }, 'start'],
    ['is left to others after a claim was lost on the former server', { ...WAITED, lostClaimAt: T }, 'yield'],
    ['is left to others by a late call', { ...WAITED, tick: { ...tickAt(T), calledAt: T + 5_000 } }, 'yield'],
    ['is left to others by a new replica', NEWCOMER, 'yield'],
    ['runs there if the app has set catchUp', NEWCOMER, 'start', CATCH_UP],
    ['runs if the connection is older than the tick', { ...NEWCOMER, connectedAt: T - 1 }, 'start'],
    ['is not missed while the lock is taken', { ...NEWCOMER, ...TIMED_OUT, lockedAt: undefined }, 'lock'],
    ['is not missed at once', YIELDED, 'wait'],
    ['is missed if no other replica runs it', { ...YIELDED, now: RESTART + 4_000 }, 'miss'],
    ['is not missed in a shutdown', { ...YIELDED, now: RESTART + 4_000, isClosing: true }, 'leave'],
    ['gets no second attempt on a new replica', NEWCOMER, 'leave', DEFAULT, endedBy('not begun')],
  ])('%s', (...[, call, kind, job = DEFAULT, record = UNMET]) => {
    const state = { ...CALL, ...call };
    const view = { ...viewOf(record, state.now), intactSince: RESTART };

    expect(decide(jobWith(job), view, state).kind).toBe(kind);
  });
});

describe('"Run again"', () => {
  const again = { tick: undefined, manual: { due: T, wait: 0, isAgain: true } };
  const [locked, later] = [{ ...again, ...LOCKED }, afterRun(T + HOUR, 'succeeded')];

  it.each(
    table([
      ['runs a tick that has failed', {}, endedBy('failed'), locked, 'start'],
      ['runs a tick after a later one has run', {}, later, locked, 'start'],
      ['reruns a success that then failed', {}, { ...endedBy('failed'), receipts: [`done ${T}`] }, locked, 'start'],
      ['only decides under the lock', {}, endedBy('succeeded'), again, 'lock'],
      ['leaves a tick that has succeeded', {}, endedBy('succeeded'), locked, 'leave: elsewhere'],
      [
        'leaves a tick that has succeeded, even after another manual call',
        {},
        { ...endedBy('succeeded'), run: later.run },
        locked,
        'leave: elsewhere',
      ],
      ['leaves a tick that has a receipt', {}, { ...later, receipts: [`done ${T}`] }, locked, 'leave: elsewhere'],
    ]),
  )('%s', (_, row) => check(...row));
});

describe('a tick after the watermark', () => {
  it.each(
    table([
      ['needs the lock', {}, UNMET, {}, 'lock'],
      ['starts under the lock', {}, UNMET, LOCKED, 'start'],
      ['starts without a record', {}, { version: 0 }, LOCKED, 'start'],
      [
        'does not run again if its record was deleted',
        REPEAT,
        { version: 0 },
        { isElsewhere: true },
        'leave: elsewhere',
      ],
      ['is missed if the lock stays taken', {}, UNMET, TIMED_OUT, 'miss: overlap'],
      ['waits for the lock within catchUp', CATCH_UP, UNMET, TIMED_OUT, 'lock'],
      ['starts if it gets the lock after a wait', CATCH_UP, UNMET, { ...TIMED_OUT, ...LOCKED }, 'start'],
      ['stops waiting for a later tick', CATCH_UP, UNMET, { ...TIMED_OUT, supersededBy: T + HOUR }, 'miss: overlap'],
      ['tries the lock once even if a later tick is here', CATCH_UP, UNMET, { supersededBy: T + HOUR }, 'lock'],
      ['is in time at the end of minHold', {}, UNMET, { ...LOCKED, now: T + MINUTE }, 'start'],
      ['is late after minHold', {}, UNMET, { ...LOCKED, now: T + MINUTE + 1 }, 'miss: late'],
      ['is not late within catchUp', CATCH_UP, UNMET, { ...LOCKED, now: T + 20 * MINUTE }, 'start'],
      ['is tried by its claimant during a shutdown', {}, UNMET, { ...LOCKED, isClosing: true }, 'start'],
      [
        'is left by any other replica during a shutdown',
        CATCH_UP,
        UNMET,
        { isClosing: true, isClaimant: false },
        'leave: closed',
      ],
      ['is left by a claimant that has to wait', CATCH_UP, UNMET, { ...TIMED_OUT, isClosing: true }, 'leave: closed'],
    ]),
  )('%s', (_, row) => check(...row));
});

describe('a tick that finds the lock taken after a grace period', () => {
  const graceEndsAt = T + 1_000;
  const after = (ms: number) => ({ ...TIMED_OUT, graceEndsAt, now: graceEndsAt + ms, supersededBy: graceEndsAt });
  const runningSince = (startedAt: number): JobRecord => ({ ...UNMET, run: { ...RUN, due: T - 1_000, startedAt } });
  const [delayed, onTime] = [runningSince(graceEndsAt), runningSince(T - 1_000)];

  it.each(
    table([
      ['still has its usual wait', {}, onTime, after(499), 'lock'],
      ['is missed behind a run that was going when it was due', {}, onTime, after(500), 'miss: overlap'],
      ['gives way to a later tick behind such a run', CATCH_UP, onTime, after(500), 'miss: overlap'],
      ['waits for a run that the grace period has delayed', {}, delayed, after(2_999), 'lock'],
      ['stops waiting for that run after three seconds', {}, delayed, after(3_000), 'miss: overlap'],
      ['is still late after minHold', { minHold: 1_000 }, delayed, after(1), 'miss: late'],
    ]),
  )('%s', (_, row) => check(...row));
});

describe('a tick that is far ahead of Redis', () => {
  const byWrongClock = { ...UNMET, calledAt: T - HOUR - 5 * MINUTE };

  it.each(
    table([
      ['is refused if the last run agreed with Redis', {}, UNMET, LOCKED, 'leave: clock', 5 * MINUTE],
      ['runs if the last run was ahead too', {}, byWrongClock, LOCKED, 'start', 5 * MINUTE],
      ['runs if Redis is behind the last run', {}, UNMET, LOCKED, 'start', 2 * HOUR],
      ['runs if there was no run', {}, { version: 0 }, LOCKED, 'start', 5 * MINUTE],
      ['runs once the others have stopped', {}, afterRun(T - 2 * HOUR, 'succeeded'), LOCKED, 'start', 5 * MINUTE],
      [
        'is refused if it is ahead of its own clock too',
        {},
        { version: 0 },
        { tick: { ...dateAt(T + HOUR), calledAt: T } },
        'leave: clock',
      ],
    ]),
  )('%s', (_, row) => check(...row));
});

describe('a tick that looks too late to a replica whose clock is far ahead of Redis', () => {
  const byWrongClock = { ...UNMET, calledAt: T - 3 * HOUR };
  const later = { now: T + 2 * HOUR };

  it.each(
    table([
      ['is left to the other replicas', {}, UNMET, later, 'leave: clock', 2 * HOUR],
      ['is left to them without a record', {}, { version: 0 }, later, 'leave: clock', 2 * HOUR],
      [
        'is left to those that wait for the lock',
        CATCH_UP,
        UNMET,
        { ...later, ...TIMED_OUT },
        'leave: clock',
        110 * MINUTE,
      ],
      ['is missed if Redis agrees that it is late', {}, UNMET, later, 'miss: late', HOUR],
      ['is missed if the last run was ahead too', {}, byWrongClock, later, 'miss: late', 2 * HOUR],
      ['is missed if Redis is behind the last run', {}, UNMET, later, 'miss: late', 4 * HOUR],
    ]),
  )('%s', (_, row) => check(...row));
});

describe('the tick at the watermark', () => {
  it.each(
    table([
      ['does not run again', REPEAT, endedBy('succeeded'), LOCKED, 'leave: elsewhere'],
      ['does not run after it has failed', REPEAT, endedBy('failed'), LOCKED, 'leave: elsewhere'],
      ['does not run after it was missed', REPEAT, { version: 1, watermark: T }, LOCKED, 'leave: elsewhere'],
      ['does not run after a forced release', REPEAT, endedBy('stopped'), LOCKED, 'leave: elsewhere'],
      ['is not repeated by default', CATCH_UP, endedBy('crashed'), LOCKED, 'leave: elsewhere'],
      ['is watched while it runs', REPEAT, endedBy(undefined), {}, 'lock'],
      ['is repeated after a crash', REPEAT, endedBy('crashed'), LOCKED, 'start'],
      ['is not repeated after two crashes', REPEAT, endedBy('crashed', 1), LOCKED, 'leave: elsewhere'],
      ['is repeated after a crash and a shutdown', REPEAT, endedBy('shut down', 1), LOCKED, 'start'],
      ['is not repeated after catchUp', REPEAT, endedBy('crashed'), { now: T + HOUR }, 'leave: elsewhere'],
      ['is not repeated beside its own run', REPEAT, endedBy('crashed'), { isRunningHere: true }, 'leave: elsewhere'],
      [
        'is not repeated if a later tick is here',
        REPEAT,
        endedBy('crashed'),
        { supersededBy: T + HOUR },
        'leave: elsewhere',
      ],
      ['is not repeated during a shutdown', REPEAT, endedBy('crashed'), { isClosing: true }, 'leave: closed'],
      ['starts within minHold if its run never started', {}, endedBy('not begun'), LOCKED, 'start'],
    ]),
  )('%s', (_, row) => check(...row));
});

describe('a tick before the watermark', () => {
  const later = afterRun(T + 1_000, 'succeeded');
  const date = { tick: dateAt(T) };

  it.each(
    table([
      ['does not run', {}, later, LOCKED, 'leave: elsewhere'],
      ['runs if the watermark is in the future', {}, afterRun(T + HOUR, 'succeeded'), LOCKED, 'start'],
      ['runs if it is a Date', {}, later, { ...date, ...LOCKED }, 'start'],
      ['waits only once for the lock', {}, later, { ...date, ...TIMED_OUT }, 'leave: overlap'],
      ['does not run a Date that has started', {}, { ...later, begun: [T + 1_000, T] }, date, 'leave: elsewhere'],
      ['treats a Date as late with catchUp', CATCH_UP, later, date, 'leave: late'],
      ['treats a Date as late without its key', {}, later, { ...date, isClaimant: false }, 'leave: late'],
      ['treats a Date as late if its key may have expired', {}, later, date, 'leave: late', -2 * MINUTE],
    ]),
  )('%s', (_, row) => check(...row));
});

describe('a run in the record, for a call that holds the lock,', () => {
  const running = afterRun(T - HOUR, undefined);

  it.each(
    table([
      ['is closed first', {}, running, LOCKED, 'close'],
      ['is closed by a manual call too', {}, running, { ...LOCKED, tick: undefined }, 'close'],
      ['gets time to record its outcome if it may be repeated', REPEAT, running, { ...LOCKED, now: T + 499 }, 'wait'],
      ['is closed after that time', REPEAT, running, { ...LOCKED, now: T + 500 }, 'close'],
      ['starts if it is its own', {}, endedBy(undefined), { ...LOCKED, ownRunId: idOf(RUN) }, 'start'],
    ]),
  )('%s', (_, row) => check(...row));
});

it('a call closes a dead run before its own lock reaches a short maxHold', () => {
  const job = { ...REPEAT, lock: { ...jobWith().lock, maxHold: 400 } };
  expect(stepOf(['', job, endedBy(undefined), { ...LOCKED, now: T + 200 }, ''])).toBe('close');
});

describe('a manual call', () => {
  it.each(
    table([
      ['starts whatever the watermark is', {}, endedBy('succeeded'), { ...LOCKED, tick: undefined }, 'start'],
      ['waits only once', CATCH_UP, UNMET, { ...TIMED_OUT, tick: undefined }, 'leave: overlap'],
    ]),
  )('%s', (_, row) => check(...row));
});

describe('the call of a timer', () => {
  const timer = { ...LOCKED, tick: tickAt(T, TIMER) };
  const ranAgo = (ms: number): JobRecord => afterRun(T - ms, 'succeeded');

  it.each(
    table([
      ['runs after minHold', {}, ranAgo(MINUTE), timer, 'start'],
      ['is the same tick within minHold', {}, ranAgo(MINUTE - 1), timer, 'leave: elsewhere'],
      ['goes by the clock of Redis', {}, ranAgo(MINUTE), timer, 'leave: elsewhere', 1_000],
      ['runs if the clock of Redis was set back', {}, ranAgo(-HOUR), timer, 'start'],
      [
        'does not run a tick again that an old key names',
        {},
        { ...ranAgo(MINUTE), begun: [T] },
        timer,
        'leave: elsewhere',
      ],
    ]),
  )('%s', (_, row) => check(...row));
});
