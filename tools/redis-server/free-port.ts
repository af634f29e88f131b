import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

/** Below the range from which systems assign ports, so that no other program is assigned this one before it is used. */
const FIRST = 12_000;
const LAST = 21_999;

/**
 * Returns a free TCP port of the loopback interface. While this process lives, no other call of this function returns
 * that port, in any process. So it stays free until its server starts, and while that server restarts.
 */
export async function freePort(): Promise<number> {
  for (let left = 100; left > 0; left -= 1) {
    const port = randomInt(FIRST, LAST + 1);
    if ((await tryReserve(port)) && (await isFree(port))) return port;
  }
  throw new Error(`No port from ${FIRST} to ${LAST} is free.`);
}

/** The UDP port with the same number serves as a lock. The system releases it however this process ends. */
async function tryReserve(port: number): Promise<boolean> {
  const socket = createSocket('udp4').unref();
  try {
    await once(socket.bind(port, '127.0.0.1'), 'listening');
    return true;
  } catch {
    socket.close();
    return false;
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.once('error', () => resolve(false));
    probe.listen(port, '127.0.0.1', () => probe.close(() => resolve(true)));
  });
}
