import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';

/** Below the range from which systems assign ports, so that no other program is assigned this one before it is used. */
const FIRST = 12_000;
const LAST = 21_999;

/** A port of the loopback interface that was free a moment ago. */
export async function freePort(): Promise<number> {
  for (let left = 100; left > 0; left -= 1) {
    const port = randomInt(FIRST, LAST + 1);
    if (await isFree(port)) return port;
  }
  throw new Error(`No port from ${FIRST} to ${LAST} is free.`);
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.once('error', () => resolve(false));
    probe.listen(port, '127.0.0.1', () => probe.close(() => resolve(true)));
  });
}
