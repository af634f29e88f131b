// Checks that a calendar's watermark only moves forward, which is one of the invariants in docs/design.md.
import type { Write } from '../history.js';
import { hasTimer } from '../plan.js';
import type { Inquiry } from './inquiry.js';

export function checkWatermark(inquiry: Inquiry, write: Write): void {
  const { history, plan } = inquiry;
  const readAt = inquiry.earliestReadFor(write);
  // A single server rejects a write that is based on a stale read, so the writer must have seen all earlier writes. A
  // lagging quorum server may accept such a write, so in a quorum, only consider the writes from before the read.
  const knownUntil = plan.servers === 1 ? write.at : readAt;
  // Skip tombstones: a job that is added again does not inherit the tombstone's watermark.
  const known = history.writes.findLast(
    (each) => each.at < knownUntil && !each.isInTombstone && inquiry.hasMajority(each),
  );
  if (known === undefined || (write.watermark ?? -Infinity) >= (known.watermark ?? -Infinity)) return;

  // The writer may have missed `known` if that had no majority yet. With a lower version, no read prefers this write.
  if (inquiry.majorityAt(known) >= knownUntil && write.version < known.version) return;

  // Timer ticks come from different clocks, so a lower watermark is only wrong if it is an old value that came back.
  if (hasTimer(plan) && !history.writes.some(({ at, watermark }) => at < known.at && watermark === write.watermark))
    return;

  const span = { from: known.at, to: write.at };
  const what = `from ${known.watermark} to ${write.watermark}, by ${write.life.name} at ${write.at.toFixed(0)}`;
  inquiry.report('watermark', 'the watermark moves back', what, {
    twiceAfterDataLoss: inquiry.losesData(Math.min(known.at, readAt), write.at),
    reportOnQuorum: inquiry.hasMinorityWrite(span, write),
    undeletedRecord: inquiry.hasUndeletedRecord(write.at),
    writeFromBeforeDeletion: isReplacedByDeletedRecord(inquiry, known, write.at),
    dueOfMissedTick: inquiry.isMissedUnderLongerPeriod(write.watermark, write.life),
  });
}

/** True if a write from before a deletion reached a server after `known`, and has a higher version than `known`. */
function isReplacedByDeletedRecord({ history }: Inquiry, known: Write, until: number): boolean {
  const wasDeleted = (old: Write): boolean => history.deletions.some((at) => old.at <= at && at <= known.at);
  const arrivesLate = (old: Write): boolean => [...old.servers.values()].some((at) => known.at < at && at <= until);

  const outranking = history.writes.filter(({ version }) => version > known.version);
  return outranking.some((old) => wasDeleted(old) && arrivesLate(old));
}
