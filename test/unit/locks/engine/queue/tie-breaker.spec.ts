import { describe, expect, it } from '@jest/globals';
import { TieBreaker } from '../../../../../lib/locks/engine/queue/tie-breaker.js';

const ROUND = 30;

describe('TieBreaker', () => {
  const tie = (suspects: readonly string[], isFavourite = false) => ({ suspects, isFavourite });

  /** Records one tie every 100 ms, and returns the verdicts. */
  function verdictsFor(...suspects: readonly string[][]): string[] {
    const breaker = new TieBreaker(() => 0.5);
    return suspects.map((each, index) => breaker.record(tie(each), index * 100, index * 100 + ROUND));
  }

  function firstDelay(isFavourite: boolean, random: number): number {
    const breaker = new TieBreaker(() => random);
    breaker.record(tie([]), 0, ROUND);
    return breaker.delay(tie([], isFavourite), ROUND, Infinity);
  }

  it('treats a suspect value as a holder once it has outlasted a rollback', () => {
    expect(verdictsFor(['a'], ['a', 'b'], ['a'])).toEqual(['tie', 'tie', 'held']);
  });

  it('finds no holder while the suspects change, or if there are none', () => {
    expect(verdictsFor(['a'], ['b'], ['a'], [], [], [])).not.toContain('held');
  });

  it('lets the favourite finish its next attempt before any other process starts one', () => {
    expect(firstDelay(true, 0)).toBeGreaterThanOrEqual(ROUND);
    expect(firstDelay(true, 0.999) + ROUND).toBeLessThan(firstDelay(false, 0));
  });

  it('sleeps for at most a second, and leaves time for another attempt', () => {
    const breaker = new TieBreaker(() => 0.5);
    for (let count = 0; count < 2_000; count += 1) breaker.record(tie([]), 0, ROUND);

    expect(breaker.delay(tie([]), ROUND, Infinity)).toBeLessThanOrEqual(1_000);
    expect(breaker.delay(tie([]), ROUND, 200)).toBeLessThanOrEqual(100);
  });
});
