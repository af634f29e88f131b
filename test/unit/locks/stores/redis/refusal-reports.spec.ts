import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { RefusalReports } from '../../../../../lib/locks/stores/redis/refusal-reports.js';

let lines: string[];
let reports: RefusalReports;

beforeEach(() => {
  jest.useFakeTimers();
  lines = [];
  reports = new RefusalReports({ onRefusal: (reason) => lines.push(reason?.message ?? 'over') });
});
afterEach(() => void jest.useRealTimers());

function refuse(reason: string, { thenMs = 0 } = {}): void {
  reports.noteRefusal(new Error(reason));
  reports.noteEnd();
  jest.advanceTimersByTime(thenMs);
}

it('a refusal that keeps coming back for an hour is reported twice, and its final end too', () => {
  for (let second = 0; second < 3_600; second += 1) refuse('full', { thenMs: 1_000 });
  expect(lines).toEqual(['full', 'over', 'full']);

  jest.advanceTimersByTime(10_000);
  expect(lines).toEqual(['full', 'over', 'full', 'over']);
});

it('two refusals that take turns are reported a few times', () => {
  for (let second = 0; second < 3_600; second += 1)
    refuse(second % 2 === 0 ? 'full' : 'no replicas', { thenMs: 1_000 });
  expect(lines.length).toBeLessThan(10);
});

it('the end of a later refusal, or of another one, is reported at once', () => {
  refuse('full', { thenMs: 60_000 });
  refuse('full');
  refuse('no replicas');
  expect(lines).toEqual(['full', 'over', 'full', 'over', 'no replicas', 'over']);
});

it('a server that words each error differently gets few reports', () => {
  for (let request = 0; request < 1_000; request += 1) reports.noteRefusal(new Error(`request ${request} failed`));
  expect(lines.length).toBeLessThan(10);
});

it('a series of forbidden keys is reported once, and so is a later series', () => {
  reports = new RefusalReports({ onUnusableKey: (key) => lines.push(key) });
  for (const series of ['a', 'b']) {
    for (let second = 0; second < 60; second += 1) {
      reports.noteForbidden(`${series}${second}`, new Error('NOPERM'));
      jest.advanceTimersByTime(1_000);
    }
    jest.advanceTimersByTime(10_000);
  }
  expect(lines).toEqual(['a0', 'b0']);
});
