import { expect, it, jest } from '@jest/globals';
import { Grace, type GraceCommand } from '../../../../../lib/locks/stores/connection/grace.js';
import { FakeClock } from '../../../../support/fake-clock.js';

/** Holds a command back, and then begins a new period after each of these delays. */
async function holdThrough(delays: readonly number[], isResent = false) {
  const clock = new FakeClock();
  const [send, onFailure] = [jest.fn(), jest.fn()];
  const grace = new Grace<GraceCommand>(clock, send);
  grace.extend(2_000);
  grace.tryAdmit({ script: { inGrace: 'waits' }, isResent, onFailure });

  for (const ms of delays) {
    await clock.advance(ms);
    grace.extend(2_000);
  }
  await clock.advance(2_000);
  return { send, onFailure };
}

it('holds a command back for two grace periods', async () => {
  const { send, onFailure } = await holdThrough([1_000, 999]);
  expect(send.mock.calls).toEqual([[expect.objectContaining({ heldBackMs: 3_999 })]]);
  expect(onFailure).not.toHaveBeenCalled();
});

it.each([
  [false, 'no'],
  [true, 'unknown'],
])('fails a command that would have to wait for longer (sent before: %s)', async (isResent, applied) => {
  const { send, onFailure } = await holdThrough([1_000, 1_001], isResent);
  expect(onFailure.mock.calls).toEqual([[expect.objectContaining({ transient: true, applied })]]);
  expect(send).not.toHaveBeenCalled();
});
