import { expect, it } from '@jest/globals';
import { Writable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { WriteBatches } from '../../../../lib/stores/connection/write-batches.js';

it.each([
  { inFlight: 0, commands: 1, atOnce: [1], later: [] },
  { inFlight: 0, commands: 5, atOnce: [1], later: [4] },
  { inFlight: 0, commands: 50, atOnce: [1, 4, 5, 10, 20], later: [10] },
  { inFlight: 100, commands: 150, atOnce: [100], later: [50] },
])('writes $commands commands beside $inFlight others in batches', async ({ inFlight, commands, atOnce, later }) => {
  const sizes: number[] = [];
  const socket = new Writable({
    writev(chunks, done) {
      sizes.push(chunks.length);
      done();
    },
  });

  const batches = new WriteBatches();
  for (let sent = 0; sent < commands; sent += 1) {
    batches.beforeWrite(socket, inFlight + sent);
    socket.write('command');
  }
  expect(sizes.splice(0)).toEqual(atOnce);

  await setImmediate();
  expect(sizes).toEqual(later);
});
