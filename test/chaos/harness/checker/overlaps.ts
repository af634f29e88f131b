import { excusesOf, type Circumstances } from './excuses.js';
import type { Finding, Section } from './history.js';
import { mayHoldTogether } from './sharing.js';
import { subtract } from './spans.js';

interface Piece {
  readonly section: Section;
  readonly from: number;
  readonly to: number;
}

/** The time spans in which holders considered `key` held, minus the spans that a fault excuses. */
export const piecesOf = (key: string, sections: readonly Section[], history: Circumstances): Piece[] =>
  sections
    .filter(({ isHeldAtBegin }) => isHeldAtBegin)
    .flatMap((section) =>
      subtract(section.begin, section.heldUntil, excusesOf(section, key, history)).map(([from, to]) => ({
        ...{ section, from, to },
      })),
    )
    .sort((one, other) => one.from - other.from);

const permitsIn = (together: readonly Piece[]): number[] => together.map(({ section: { permits = 1 } }) => permits);

/** Each time a caller begins to hold the key, yields that caller, followed by the other holders at that moment. */
function* holdersAtBegins(pieces: readonly Piece[]): Generator<[Piece, ...Piece[]]> {
  let others: Piece[] = [];
  for (const piece of pieces) {
    others = others.filter(({ to }) => to > piece.from);
    yield [piece, ...others];
    others.push(piece);
  }
}

/** Finds times in which more callers held a key than may hold it together. */
export function findOverlaps(key: string, sections: readonly Section[], history: Circumstances): Finding[] {
  const found: Finding[] = [];
  for (const together of holdersAtBegins(piecesOf(key, sections, history))) {
    if (mayHoldTogether(permitsIn(together))) continue;
    const [piece, ...others] = together;
    const last = others.reduce((one, other) => (other.to > one.to ? other : one));
    const ms = Math.min(last.to, piece.to) - piece.from;
    const what = `${together.length} holders for ${ms.toFixed(1)} ms`;
    found.push({ key, first: last.section, second: piece.section, what });
  }
  return found;
}

/**
 * Finds each acquire that gave the key too many holders because of a fault, and returns its cause. `loss`: the test
 * deleted the key, or a restart lost it. `failover`: a failover lost the lock or left two masters.
 */
export function causesOfOverlaps(
  key: string,
  sections: readonly Section[],
  history: Circumstances,
): ('loss' | 'failover')[] {
  const withoutFailOvers = { ...history, losses: history.losses.filter(({ isFailOver }) => !isFailOver) };
  const believed = piecesOf(key, sections, { ...history, losses: [] });

  return [...holdersAtBegins(believed)].flatMap((together) => {
    if (mayHoldTogether(permitsIn(together))) return [];

    const at = together[0].from;
    const isExplainedBy = (circumstances: Circumstances): boolean => {
      const isExcused = ({ section }: Piece): boolean =>
        excusesOf(section, key, circumstances).some(([from, to]) => from <= at && at < to);
      return mayHoldTogether(permitsIn(together.filter((piece) => !isExcused(piece))));
    };
    if (isExplainedBy(withoutFailOvers)) return 'loss';
    return isExplainedBy(history) ? 'failover' : [];
  });
}

/** Counts the callers that took the last free permit of a key with several permits. */
export function countLastPlaces(key: string, sections: readonly Section[], history: Circumstances): number {
  const taken = [...holdersAtBegins(piecesOf(key, sections, history))].map(permitsIn);
  return taken.filter((permits) => permits.length > 1 && permits.length === Math.min(...permits)).length;
}
