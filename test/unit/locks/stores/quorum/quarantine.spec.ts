import { expect, it } from '@jest/globals';
import { judgeQuorum, type QuarantineState } from '../../../../../lib/locks/stores/quorum/quarantine.js';

const OPEN: QuarantineState = { status: 'open' };
const WAITING: QuarantineState = { status: 'waiting', leftMs: 1 };
const EMPTY: QuarantineState = { status: 'no id' };
const DOWN: QuarantineState = { status: 'unknown' };

it.each([
  ['open', [OPEN, OPEN, WAITING]],
  ['open', [OPEN, OPEN, EMPTY]],
  ['open', [OPEN, OPEN, OPEN, WAITING, DOWN]],
  ['new', [EMPTY, EMPTY, EMPTY]],
  ['new', [EMPTY, EMPTY, DOWN]],
  ['closed', [OPEN, EMPTY, EMPTY]],
  ['closed', [WAITING, EMPTY, EMPTY]],
  ['closed', [OPEN, WAITING, DOWN]],
  ['closed', [EMPTY, DOWN, DOWN]],
  ['closed', [OPEN, OPEN, WAITING, EMPTY, DOWN]],
  ['unknown', [OPEN, DOWN, DOWN]],
])('a quorum is %s with the servers %j', (verdict, states) => {
  expect(judgeQuorum(states, (states.length + 1) / 2)).toBe(verdict);
});
