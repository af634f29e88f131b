// `new Worker('worker.mjs', CONTESTANT, URL)`: a process whose callers want one lock.
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { now } from '../../test/chaos/harness/clock.mjs';
import { answer } from './worker-process.mjs';

/** So long that no holder loses its lock. */
const TTL_MS = 30_000;
/** After a release, a caller lets others go first for this long, if the hand-over is measured. */
const REST_MS = 5;
/** Random, so that it never fits a polling interval. */
const holdTime = () => 10 + 15 * Math.random();

const [contestant, url] = process.argv.slice(2);

let commands = 0;
const onCommand = () => void (commands += 1);
const { sendCommand } = Redis.prototype;
// Counts on the prototype, so this includes the clients that a library makes.
Redis.prototype.sendCommand = function (...args) {
  onCommand();
  return sendCommand.apply(this, args);
};

const { setup } = await import(`./contestants/${contestant}.mjs`);
const acquire = await setup(new Redis(url), onCommand);

answer({
  /** Resolves with when each caller had the lock. Libraries that poll may leave a whole process without one. */
  async compete({ key, callers, poll, startAt, endAt, handsOver }) {
    const holds = [];
    let failure;
    const call = async () => {
      const release = await acquire(key, { ttl: TTL_MS, wait: Math.max(1, Math.ceil(endAt - now())), poll });
      const from = now();
      // Otherwise no other caller of this process could run, even if it had the lock too.
      await (handsOver ? sleep(holdTime()) : undefined);
      holds.push([from, now()]);
      await release();
      if (handsOver) await sleep(REST_MS);
    };
    const caller = async () => {
      while (now() < endAt)
        await call().catch((error) => {
          failure = error;
          return sleep(poll);
        });
    };
    await sleep(Math.max(0, startAt - now()));
    const before = commands;
    await Promise.all(Array.from({ length: callers }, caller));
    return { holds, commands: commands - before, failure: String(failure) };
  },
});
