import { describe, expect, it } from '@jest/globals';
import { withTimeout } from '../../../../../lib/locks/engine/store/deadline.js';
import { deferred } from '../../../../support/deferred.js';
import { FakeClock } from '../../../../support/fake-clock.js';
import { watch } from '../../../../support/watch.js';

const LIMIT_MS = 1_000;

describe('a time limit for Redis', () => {
  const start = () => {
    const clock = new FakeClock();
    const reply = deferred();
    return { clock, reply, result: watch(withTimeout(clock, LIMIT_MS, reply.promise)) };
  };

  it('accepts a reply that has arrived but is still unread when the time is up', async () => {
    const { clock, reply, result } = start();
    await clock.advance(LIMIT_MS - 1);

    // Fire the timeout before the reply is read, because Node runs timers before it reads its sockets.
    expect(clock.ring(clock.now() + 1)).toBe(true);
    reply.resolve();
    await clock.settle();
    expect(result.state).toBe('fulfilled');
  });

  it('leaves Redis most of its time after a stall, and then fails with an unknown outcome', async () => {
    const { clock, result } = start();
    clock.block(100 * LIMIT_MS);

    await clock.advance(0.9 * LIMIT_MS);
    expect(result.state).toBe('pending');
    await clock.advance(0.1 * LIMIT_MS);
    expect(result.error).toMatchObject({ transient: true, applied: 'unknown' });
  });

  it('ends although the process is blocked in every turn, and names the stalls', async () => {
    const { clock, result } = start();

    for (let turn = 1; turn <= 16; turn += 1) {
      expect(result.state).toBe('pending');
      clock.block(100 * LIMIT_MS);
      await clock.advance(0);
    }
    expect(result.error).toMatchObject({ message: expect.stringContaining('blocked') });
  });
});
