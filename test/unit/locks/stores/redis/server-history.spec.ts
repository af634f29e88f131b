import { expect, it } from '@jest/globals';
import { ServerHistory, type ChangeContext } from '../../../../../lib/locks/stores/redis/server-history.js';
import { FakeClock } from '../../../../support/fake-clock.js';

it.each([
  ['a newcomer has begun it', false, 0],
  ['another server has been the master in between', true, 1_500],
])('a process that is back on the same server keeps its grace period, or not, if %s', (_, hasMissedServer, leftMs) => {
  const history = new ServerHistory(new FakeClock());
  const context = {} as ChangeContext;
  history.record({ runId: 'a', grace: undefined }, () => 0, context);

  const grace = { leftMs: 1_500, endsAt: 1, hasMissedServer, startedAt: 0, masterSince: 0 };
  history.record({ runId: 'a', grace }, () => 0, context);
  expect(history.graceLeftMs).toBe(leftMs);
});
