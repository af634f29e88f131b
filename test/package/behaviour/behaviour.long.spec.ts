// Compares what an app can observe today with the record of each release. CONTRIBUTING.md says what to do if it fails.
import { beforeAll, describe, expect, it } from '@jest/globals';
import { startRedis } from '../../support/redis-server.js';
import { runCompiled } from '../../support/run-compiled.js';
import { differencesFrom, explains, type Difference } from './compare.js';
import { OF_BEHAVIOUR, OF_COST, REGRESSIONS_OF_0_5_0, V0_4_0, V0_5_0 } from './explanations.js';
import { formatFacts, parseRecord } from './record-format.js';
import { RECORDS } from './records.js';

const isUnexplained = (difference: Difference): boolean =>
  ![...OF_BEHAVIOUR, ...OF_COST].some((explanation) => explains(explanation, difference));

const compare = (release: string, record: string): Difference[] =>
  differencesFrom(release, RECORDS.get(release)!, record);

describe("today's code", () => {
  let today: string;

  beforeAll(async () => {
    const { url } = await startRedis();
    const program = await runCompiled('package/behaviour/program/main.ts', { OWN_REDIS_URL: url });
    const { code } = await program.exited;
    if (code !== 0) throw new Error(program.output());
    today = program.output();
  });

  it.each([...RECORDS.keys()])('behaves as %s did, and sends no more commands', (release) => {
    const changes = compare(release, today)
      .filter(isUnexplained)
      .map(({ fact, at, was, now }) => ({ fact, at, value: `was ${was || 'absent'}, is ${now || 'absent'}` }));

    expect(formatFacts(parseRecord(today).axes, changes)).toEqual([]);
  });

  it('still has each difference in behaviour that is explained', () => {
    const differences = [...RECORDS.keys()].flatMap((release) => compare(release, today));
    const unused = OF_BEHAVIOUR.filter((explanation) => !differences.some((each) => explains(explanation, each)));

    expect(unused.map(({ reason }) => reason)).toEqual([]);
  });
});

describe('the comparison', () => {
  const record = RECORDS.get(V0_5_0)!;

  it.each(REGRESSIONS_OF_0_5_0)('would have stopped 0.5.0: $reason', (regression) => {
    const failures = compare(V0_4_0, record).filter(isUnexplained);
    expect(failures.some((each) => explains({ ...regression, releases: [V0_4_0] }, each))).toBe(true);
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
