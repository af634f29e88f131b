// "A calendar's watermark only moves forward."
import type { Write } from '../history.js';
import { hasTimer } from '../plan.js';
import type { Inquiry } from './inquiry.js';

export function checkWatermark(inquiry: Inquiry, write: Write): void {
  const { history, plan } = inquiry;
  const readAt = inquiry.earliestReadFor(write);
  // A single server refuses a write whose read is out of date. A server of a quorum that is behind may accept it.
  const knownUntil = plan.servers === 1 ? write.at : readAt;
  // The next record does not inherit the watermark of a tombstone.
  const known = history.writes.findLast(
    (each) => each.at < knownUntil && !each.isInTombstone && inquiry.hasMajority(each),
  );
  if (known === undefined || (write.watermark ?? -Infinity) >= (known.watermark ?? -Infinity)) return;

  // A read may miss a write that is still on its way to a majority. No later read prefers the outranked write.
  if (inquiry.majorityAt(known) >= knownUntil && write.version < known.version) return;

  // Timer ticks come from different replicas' clocks. So a watermark only counts as earlier if it comes back.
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

/** Whether a write from before a deletion has reached a server after `known`, and has outranked it. */
function isReplacedByDeletedRecord({ history }: Inquiry, known: Write, until: number): boolean {
  const wasDeleted = (old: Write): boolean => history.deletions.some((at) => old.at <= at && at <= known.at);
  const arrivesLate = (old: Write): boolean => [...old.servers.values()].some((at) => known.at < at && at <= until);

  const outranking = history.writes.filter(({ version }) => version > known.version);
  return outranking.some((old) => wasDeleted(old) && arrivesLate(old));
}
