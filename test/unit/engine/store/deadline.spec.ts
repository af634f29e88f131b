import { describe, expect, it } from '@jest/globals';
import { withTimeout } from '../../../../lib/engine/store/deadline.js';
import { deferred } from '../../../support/deferred.js';
import { FakeClock } from '../../../support/fake-clock.js';

const LIMIT_MS = 1_000;

/** Blocks the event loop past the limit, and fires the timer. Node fires timers before it reads its sockets. */
async function overrun(): Promise<{ result: Promise<string>; readReply: () => void }> {
  const clock = new FakeClock();
  const reply = deferred();
  const work = reply.promise.then(() => 'the reply');
  const result = withTimeout(clock, LIMIT_MS, work);
  await clock.settle();

  clock.block(2 * LIMIT_MS);
  expect(clock.ring(clock.now())).toBe(true);
  return { result, readReply: reply.resolve };
}

describe('a time limit that passes while the event loop is blocked', () => {
  it('accepts a reply that has arrived meanwhile', async () => {
    const { result, readReply } = await overrun();
    readReply();

    await expect(result).resolves.toBe('the reply');
  });

  it('fails with an unknown outcome if no reply has arrived', async () => {
    const { result } = await overrun();

    await expect(result).rejects.toMatchObject({ transient: true, applied: 'unknown' });
  });
});
