import { isDeepStrictEqual } from 'node:util';
import { parseRecord, type Observation } from './record-format.js';

/** A fact whose value for one case differs between a release (`was`) and today (`now`). `''` means not observed. */
export interface Difference {
  readonly release: string;
  readonly fact: string;
  readonly at: readonly string[];
  readonly was: string;
  readonly now: string;
}

/** An allowed change to a fact. If `now` is a function, it maps `was` to the new value. A number is an upper bound. */
type Change = readonly [fact: string, was: string | RegExp, now: string | RegExp | number | ((was: string) => string)];

/** Allows some cases to differ from some releases. The records of all other releases still apply to them. */
export interface Explanation {
  /** The comment at the top of explanations.ts defines these kinds. */
  readonly kind: 'corrected result' | 'conflict between releases' | 'released break';
  readonly reason: string;
  readonly releases: readonly string[];
  /** The cases that may differ, in the notation of record-format.ts. */
  readonly cases: readonly string[];
  readonly changes: readonly Change[] | 'as in the other records';
}

/** Compares today's behaviour with a release's record. Sending fewer Redis commands does not count as a difference. */
export function differencesFrom(release: string, record: string, today: string): Difference[] {
  const [before, after] = [parseRecord(record), parseRecord(today)];
  if (!isDeepStrictEqual(before.axes, after.axes)) {
    throw new Error(`The grid has changed. Take the record of ${release} again, as MAINTAINING.md says.`);
  }

  const [old, current] = [byCase(before.observations), byCase(after.observations)];
  return [...new Map([...old, ...current])].flatMap(([id, { fact, at }]) => {
    const [was, now] = [old.get(id)?.value ?? '', current.get(id)?.value ?? ''];
    const isKept = fact === 'commands' ? Number.parseInt(now) <= Number.parseInt(was) : now === was;
    return isKept ? [] : { release, fact, at, was, now };
  });
}

function byCase(observations: readonly Observation[]): Map<string, Observation> {
  return new Map(observations.map((each) => [[each.fact, ...each.at].join('|'), each]));
}

export function explains({ releases, cases, changes }: Explanation, difference: Difference): boolean {
  const hasCase = (line: string): boolean =>
    line.split(' | ').every((column, index) => column === '*' || column.split(', ').includes(difference.at[index]!));
  const isChange = ([fact, was, now]: Change): boolean =>
    fact === difference.fact &&
    matches(was, difference.was) &&
    matches(typeof now === 'function' ? now(difference.was) : now, difference.now);

  const hasChange = changes === 'as in the other records' || changes.some(isChange);
  return releases.includes(difference.release) && hasChange && cases.some(hasCase);
}

function matches(expected: string | RegExp | number, value: string): boolean {
  if (typeof expected === 'number') return Number.parseInt(value) <= expected;
  return typeof expected === 'string' ? value === expected : expected.test(value);
}
