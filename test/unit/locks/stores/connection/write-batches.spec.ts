import { describe, expect, it } from '@jest/globals';
import { Writable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { WriteBatches } from '../../../../../lib/locks/stores/connection/write-batches.js';

const nextTick = (): Promise<void> => new Promise((resolve) => process.nextTick(resolve));

/** Starts a mock session. The returned `sizes` lists how many commands each socket write contained. */
function startSession(inFlight: number) {
  const sizes: number[] = [];
  const socket = new Writable({
    writev(chunks, done) {
      sizes.push(chunks.length);
      done();
    },
  });

  const batches = new WriteBatches();
  const send = ({ mayLinger = false } = {}): void => {
    batches.beforeWrite(socket, inFlight, mayLinger);
    socket.write('command');
    inFlight += 1;
  };
  return { sizes, batches, send };
}

it.each([
  { inFlight: 0, commands: 1, atOnce: [1], later: [] },
  { inFlight: 0, commands: 5, atOnce: [1], later: [4] },
  { inFlight: 0, commands: 50, atOnce: [1, 4, 5, 10, 20], later: [10] },
  { inFlight: 100, commands: 150, atOnce: [100], later: [50] },
])('writes $commands commands beside $inFlight others in batches', async ({ inFlight, commands, atOnce, later }) => {
  const { sizes, send } = startSession(inFlight);

  for (let sent = 0; sent < commands; sent += 1) send();
  expect(sizes.splice(0)).toEqual(atOnce);

  await nextTick();
  expect(sizes).toEqual(later);
});

describe('commands of different ticks that may linger', () => {
  async function sendThree() {
    const session = startSession(0);
    for (let sent = 0; sent < 3; sent += 1) {
      session.send({ mayLinger: true });
      await nextTick();
    }
    expect(session.sizes.splice(0)).toEqual([1]);
    return session;
  }

  it('share a write at the end of the turn', async () => {
    const { sizes } = await sendThree();
    await setImmediate();
    expect(sizes).toEqual([2]);
  });

  it('are written together with a command that may not linger', async () => {
    const { sizes, send } = await sendThree();
    send();
    await nextTick();
    expect(sizes).toEqual([3]);
  });

  it('are written when a reply arrives', async () => {
    const { sizes, batches } = await sendThree();
    batches.onReply();
    expect(sizes).toEqual([2]);
  });
});
