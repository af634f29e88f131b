import type { CancellationToken } from '../../../../../lib/engine/util/cancellation-token.js';
import { LockBackendError } from '../../../../../lib/errors/lock-backend.error.js';
import type { JobContext } from './job-context.js';
import type { JobRecord } from './job-records.js';
import { versionFor } from './job-run.js';
import type { Job, Schedule, Tick } from './job.js';
import { retryDelay, sleep } from './pending-ticks.js';
import { reportInterruptedRun, reportMissedTicks } from './record-audit.js';

/** Another replica may need this long to claim a tick and record its run. Until then, the tick is not missed. */
const CLAIM_TIME_MS = 1_000;

/** A schedule that this replica knows when it starts, so that it can tell which ticks it has missed. */
export interface KnownSchedule extends Schedule {
  readonly kind: Tick['kind'];
  /**
   * The last tick from `from` to `to`, both included. `from` is a tick of the schedule that the record was made for.
   */
  lastBetween(from: number, to: number): number | undefined;
}

/**
 * Compares the record with the schedule when the app starts. Returns the tick to make up for, or reports what was lost.
 * Without a record nothing is owed, so a first deploy runs nothing. Keeps trying until the app shuts down.
 */
export function findOwedTick(context: JobContext, job: Job, schedule: KnownSchedule): Promise<Tick | undefined> {
  const { clock, records, pending } = context;

  return pending.track(job.name, undefined, (stop) =>
    untilRedisWorks(context, stop, async () => {
      const { record, now: redisNow } = await records.read(job.name);
      // A tick has only passed if it has by both clocks.
      const now = Math.min(clock.epoch(), redisNow);
      const missed = record.next === undefined ? undefined : schedule.lastBetween(record.next, now);

      const due = missed ?? (job.repeatsInterrupted ? unfinishedTickOf(record) : undefined);
      if (due !== undefined && job.catchUp > 0 && clock.epoch() - due <= job.catchUp) {
        return { kind: schedule.kind, due, calledAt: clock.epoch(), schedule };
      }

      if (missed === undefined) await planNextTick(context, job, record, nextTickOf(schedule, record, redisNow));
      else await sleep(clock, Math.max(0, missed + CLAIM_TIME_MS - now), stop, 'background');

      if (missed !== undefined || record.run?.state === 'running') {
        await updateUnderLock(context, job, stop, (stored) => {
          const audited = reportInterruptedRun(context, job, stored);
          return reportMissedTicks(context, job, audited, { schedule, until: now + 1 });
        });
      }
      return undefined;
    }),
  );
}

/**
 * A replica of version 0.2.0 has claimed the tick, and keeps no record. Unless this replica records the tick for it,
 * the tick counts as missed, and would be made up for.
 */
export function noteTickOfOldReplica(context: JobContext, job: Job, { due, schedule }: Tick): Promise<void> {
  context.reporter.markAccountedFor(job, due);

  const note = (record: JobRecord): JobRecord =>
    (record.tick ?? -Infinity) >= due ? record : { ...record, tick: due, next: schedule.nextAfter(due) };
  return context.pending.track(job.name, due, (stop) =>
    untilRedisWorks(context, stop, () => updateUnderLock(context, job, stop, note)),
  );
}

function unfinishedTickOf({ run, tick }: JobRecord): number | undefined {
  const isUnfinished = run?.state === 'running' || run?.state === 'interrupted';
  return isUnfinished && run.due === tick && run.attempt === 1 ? tick : undefined;
}

/** `now` is the time of Redis, so that a replica with a wrong clock does not move the next tick. */
function nextTickOf(schedule: KnownSchedule, { tick = -Infinity, next }: JobRecord, now: number): number {
  // A replica whose clock is ahead of Redis may have run a tick that is still in the future. That one is not owed.
  const settledUntil = Math.max(now, tick);
  if (next === undefined) return schedule.nextAfter(settledUntil);

  // The timer of a replica that has just started says nothing about the timers of the others.
  return schedule.kind === 'timer' ? next : schedule.nextAfter(Math.min(settledUntil, next - 1));
}

/**
 * Records the next tick of a new job, or of one whose schedule has changed. The write keeps its version, so it cannot
 * replace what a holder of the lock writes, and needs no lock itself.
 */
async function planNextTick({ records }: JobContext, job: Job, record: JobRecord, next: number): Promise<void> {
  if (next !== (record.next ?? Infinity)) await records.write(job.name, { ...record, next });
}

/** Waits for the end of a run, if there is one, and then changes the record. */
function updateUnderLock(
  { engine, records }: JobContext,
  job: Job,
  stop: CancellationToken,
  update: (record: JobRecord) => JobRecord | Promise<JobRecord>,
): Promise<void> {
  const options = { ...job.lock, wait: Infinity, reentry: 'wait', maxHold: undefined, signal: stop } as const;

  return engine.hold(engine.acquire([job.name], options), async (lock) => {
    const { record } = await records.read(job.name);
    if (!lock.isHeld) return;

    const updated = await update(record);
    if (updated !== record) await records.write(job.name, { ...updated, version: versionFor(lock, record) });
  });
}

/** Never rejects. The ticks themselves report an outage, and the next run audits the record again. */
async function untilRedisWorks<T>(
  { clock }: JobContext,
  stop: CancellationToken,
  work: () => Promise<T>,
): Promise<T | undefined> {
  for (let round = 0; !stop.aborted; round += 1) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof LockBackendError)) break;
    }
    await sleep(clock, retryDelay(round), stop, 'background');
  }
  return undefined;
}
