// A job's *unsettled* ticks are those for which the dashboard offers "Run again". That action settles only its own
// tick. Any other run settles them all.
//
// A record has room for one run, and a run hides an earlier missed tick. So "Run again" saves the other ticks as
// receipts that name its run. They only count while that run is the last one, so no other writer has to clear them.
import type { JobRun } from '../../../interfaces/job.interface.js';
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

/** Saves the unsettled ticks that `run` is not for. Call this before `run` replaces the record's last run. */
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
      // A run that was taken for interrupted may record its success late.
      const isUnsettled = state !== undefined && !hasSucceeded(record, Number(due));
      return isUnsettled ? [{ due: Number(due), state: state as UnsettledTick['state'] }] : [];
    });
}

function prefixOf(run: JobRun): string {
  return `${UNSETTLED}${idOf(run)} `;
}
