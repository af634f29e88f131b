// A job's *unsettled* ticks were missed, have failed or were interrupted. The dashboard offers "Run again" for each.
// That action clears only the tick that it runs. Any other run clears them all.
//
// A record stores only the last run, and a new run hides an earlier missed tick. So "Run again" saves the other
// unsettled ticks as receipts (see receipts.ts) that contain the new run's ID. These receipts only count while that run
// is the job's last run, so no other writer has to delete them.
import type { JobRun } from '../../../api/interfaces/job.interface.js';
import type { UnsettledTick } from './job-health.js';
import { UNSETTLED } from './receipts.js';
import { idOf, type JobRecord } from './record-format.js';
import { hasSucceeded, missedTickOf } from './record-view.js';

/** Returns each unsettled tick once, the oldest first. */
export function unsettledTicksOf(record: JobRecord): UnsettledTick[] {
  const { run } = record;
  const missed = missedTickOf(record);
  const states = new Map(savedTicksOf(record).map(({ due, state }) => [due, state]));

  if (missed !== undefined) states.set(missed, 'missed');
  if (run?.state === 'failed' || run?.state === 'interrupted') states.set(run.due, run.state);
  return [...states].map(([due, state]) => ({ due, state })).sort((one, other) => one.due - other.due);
}

/**
 * Saves all unsettled ticks as receipts, except the tick that `run` repeats. Call this before `run` replaces the
 * record's last run.
 */
export function saveOtherTicks(record: JobRecord, run: JobRun): JobRecord {
  const others = unsettledTicksOf(record).filter(({ due }) => due !== run.due);
  const saved = others.map(({ due, state }) => `${prefixOf(run)}${state} ${due}`);
  const rest = (record.receipts ?? []).filter((receipt) => !receipt.startsWith(UNSETTLED));
  return { ...record, receipts: [...rest, ...saved] };
}

function savedTicksOf(record: JobRecord): UnsettledTick[] {
  const { run, receipts = [] } = record;
  if (run === undefined) return [];

  const prefix = prefixOf(run);
  return receipts
    .filter((receipt) => receipt.startsWith(prefix))
    .flatMap((receipt) => {
      const [, state, due] = /^(missed|failed|interrupted) (-?\d{1,15})$/u.exec(receipt.slice(prefix.length)) ?? [];
      // A run that was recorded as interrupted may still be alive, and record its success after its tick was saved.
      const isUnsettled = state !== undefined && !hasSucceeded(record, Number(due));
      return isUnsettled ? [{ due: Number(due), state: state as UnsettledTick['state'] }] : [];
    });
}

function prefixOf(run: JobRun): string {
  return `${UNSETTLED}${idOf(run)} `;
}
