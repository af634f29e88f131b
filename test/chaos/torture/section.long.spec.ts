import { expect, it } from '@jest/globals';
import { check } from '../harness/checker/check.js';
import type { Message } from '../harness/checker/history.js';
import { Workers } from '../harness/workers/workers.js';
import { eventually } from '../../support/eventually.js';
import { startRedis } from '../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';

it('a lease that reaches its own deadline while a hand-off has no reply does not count as lost early', async () => {
  const [server, workers] = [await startRedis(), new Workers()];
  const options = { ttl: HANG_TIMEOUT_MS, wait: HANG_TIMEOUT_MS, renew: false };
  const worker = await workers.start(server.url, { plan: { options, isQuick: false, handOffFor: 600 } });
  // The worker hands its lock off when its last write is accepted.
  worker.child.prependListener('message', ({ phase }: Message) => phase === 'end' && server.freeze());
  const sections = () => [...workers.history.sections.values()];
  await eventually(() => sections().some(({ end }) => end?.lost?.reason === 'expired'), HANG_TIMEOUT_MS);
  expect(check(workers.history).goneEarly.map(({ what }) => what)).toEqual([]);
  server.resume();
});
