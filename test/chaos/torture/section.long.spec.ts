import { expect, it } from '@jest/globals';
import { check } from '../harness/checker/check.js';
import type { Message } from '../harness/checker/history.js';
import { Workers } from '../harness/workers/workers.js';
import { eventually } from '../../support/eventually.js';
import { startRedis } from '../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';

const OPTIONS = { ttl: HANG_TIMEOUT_MS, wait: HANG_TIMEOUT_MS, renew: false };

it.each([
  ['its own deadline while a hand-off has no reply', { options: OPTIONS, handOffFor: 600 }],
  [
    'maxHold just before a release that has no reply',
    { options: { ...OPTIONS, maxHold: 1_000 }, way: 'releaseAfterLoss' },
  ],
])('a lease that reaches %s does not count as lost early', async (_, plan) => {
  const [server, workers] = [await startRedis(), new Workers()];
  const worker = await workers.start(server.url, { plan: { ...plan, isQuick: false } });
  // Freezes Redis at the worker's last write, so that the hand-off or release that follows gets no reply.
  worker.child.prependListener('message', ({ phase }: Message) => phase === 'end' && server.freeze());
  const sections = () => [...workers.history.sections.values()];
  await eventually(
    () => sections().some(({ end }) => (end?.outcome ?? end?.lost?.reason) === 'expired'),
    HANG_TIMEOUT_MS,
  );
  expect(check(workers.history).goneEarly.map(({ what }) => what)).toEqual([]);
  server.resume();
});
