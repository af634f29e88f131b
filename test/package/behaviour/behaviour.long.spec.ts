// Compares what an app can observe today with the record of each release. MAINTAINING.md says what to do if it fails.
import { beforeAll, describe, expect, it } from '@jest/globals';
import { startRedis } from '../../support/redis-server.js';
import { runCompiled } from '../../support/run-compiled.js';
import { HEAVY_WORK_LIMIT_MS } from '../../support/timeouts.mjs';
import { differencesFrom, explains, type Difference, type Explanation } from './compare.js';
import {
  OF_BEHAVIOUR,
  OF_COST,
  REGRESSIONS_OF_0_5_0,
  REGRESSIONS_OF_0_6_0,
  V0_4_0,
  V0_5_0,
  V0_6_0,
} from './explanations.js';
import { formatFacts, parseRecord } from './record-format.js';
import { RECORDS } from './records.js';

const isUnexplained = (difference: Difference): boolean =>
  ![...OF_BEHAVIOUR, ...OF_COST].some((explanation) => explains(explanation, difference));

const compare = (release: string, record: string): Difference[] =>
  differencesFrom(release, RECORDS.get(release)!, record);

const idOf = ({ fact, at }: Difference): string => [fact, ...at].join('|');

/** Splits an explanation into narrower copies, each with only one of its releases, cases or changes. */
function partsOf(explanation: Explanation): Explanation[] {
  const { releases, cases, changes } = explanation;
  return [
    ...releases.map((release) => ({ ...explanation, releases: [release] })),
    ...cases.map((line) => ({ ...explanation, cases: [line] })),
    ...(typeof changes === 'string' ? [] : changes.map((change) => ({ ...explanation, changes: [change] }))),
  ];
}

describe("today's code", () => {
  let today: string;

  beforeAll(async () => {
    const { url } = await startRedis();
    const program = await runCompiled('package/behaviour/program/main.ts', { OWN_REDIS_URL: url });
    const { code } = await program.exited;
    if (code !== 0) throw new Error(program.output());
    today = program.output();
  }, HEAVY_WORK_LIMIT_MS);

  it.each([...RECORDS.keys()])('behaves as %s did, and sends no more commands', (release) => {
    const changes = compare(release, today)
      .filter(isUnexplained)
      .map(({ fact, at, was, now }) => ({ fact, at, value: `was ${was || 'absent'}, is ${now || 'absent'}` }));

    expect(formatFacts(parseRecord(today).axes, changes)).toEqual([]);
  });

  it('still has each difference in behaviour that is explained', () => {
    const differences = [...RECORDS.keys()].flatMap((release) => compare(release, today));
    const unused = OF_BEHAVIOUR.flatMap(partsOf).filter((part) => !differences.some((each) => explains(part, each)));

    expect(unused).toEqual([]);
  });

  it('has a result that no release had only where an explanation states it, and never as a released break', () => {
    const [first = [], ...others] = [...RECORDS.keys()].map((release) => compare(release, today));
    const idsOfOthers = others.map((differences) => new Set(differences.map(idOf)));
    const newIds = new Set(first.map(idOf).filter((id) => idsOfOthers.every((ids) => ids.has(id))));
    const newResults = [first, ...others].flat().filter((each) => newIds.has(idOf(each)));

    const mayBeNew = [...OF_BEHAVIOUR, ...OF_COST].filter(
      ({ kind, changes }) => kind !== 'released break' && changes !== 'as in the other records',
    );
    expect(newResults.filter((each) => !mayBeNew.some((explanation) => explains(explanation, each)))).toEqual([]);
  });
});

describe('the comparison', () => {
  const record = RECORDS.get(V0_5_0)!;

  it.each(REGRESSIONS_OF_0_5_0)('would have stopped 0.5.0: $reason', (regression) => {
    const failures = compare(V0_4_0, record).filter(isUnexplained);
    expect(failures.some((each) => explains({ ...regression, releases: [V0_4_0] }, each))).toBe(true);
  });

  it.each(REGRESSIONS_OF_0_6_0)('would have stopped 0.6.0: $reason', (regression) => {
    const failures = compare(V0_5_0, RECORDS.get(V0_6_0)!).filter(isUnexplained);
    expect(failures.some((each) => explains({ ...regression, releases: [V0_5_0] }, each))).toBe(true);
  });

  it('would have stopped 0.5.0 for the cost of many idle jobs', () => {
    const failures = compare(V0_4_0, record).filter(isUnexplained);
    expect(failures.filter(({ fact }) => fact === 'commands')).toMatchObject([{ at: ['an idle hour with 1000 jobs'] }]);
  });

  it('lets each cost fall, but not rise', () => {
    const [behaviour, cost] = record.split('# commands') as [string, string];
    const failuresAfter = (change: number): Difference[] => {
      const changed = cost.replace(/^\d+/gmu, (count) => String(Number(count) + change));
      return compare(V0_5_0, `${behaviour}# commands${changed}`).filter(isUnexplained);
    };

    expect(failuresAfter(-1)).toEqual([]);
    expect(failuresAfter(1)).toHaveLength(cost.trim().split('\n').length);
  });
});
