// `new Worker('worker.mjs', [CONTESTANT, URL])`: a process whose callers want locks.
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { now } from '../../test/chaos/harness/clock.mjs';
import { CONTESTANTS } from './contestants/index.mjs';
import { answer } from './worker-process.mjs';

/** So long that no holder loses its lock, and no caller gives up. */
const LONG_MS = 30_000;

const [contestant, url] = process.argv.slice(2);

// Without a listener, ioredis would print each failed dial of an outage.
const client = new Redis(url).on('error', () => undefined);
// A build that `--before` names plays under its package name.
const isClone = !(contestant in CONTESTANTS);
const { setup } = await import(`./contestants/${isClone ? 'ours' : contestant}.mjs`);
const { acquire, withLock = acquireAround } = await (isClone ? setup(client, contestant) : setup(client));

const sleepUntil = (time) => sleep(Math.max(0, time - now()));
const crowdOf = (callers, caller) => Promise.all(Array.from({ length: callers }, (_, index) => caller(index)));

async function acquireAround(key, terms, callback) {
  const release = await acquire(key, terms);
  try {
    return await callback();
  } finally {
    await release();
  }
}

/** Resolves with when the caller asked for the lock, and from when until when it worked. */
async function work(key, { workMs, wait = LONG_MS, poll }) {
  const askedAt = now();
  const release = await acquire(key, { ttl: LONG_MS, wait, poll });
  const from = now();
  await sleep(workMs);
  const to = now();
  await release();
  return { askedAt, from, to };
}

answer({
  /** Each caller acquires and releases a key of its own, without work, for as long as the round lasts. */
  async useOwnKeys({ key, callers, ms }) {
    const [begin, cpuBefore] = [now(), process.cpuUsage()];
    let locks = 0;

    await crowdOf(callers, async (index) => {
      while (now() < begin + ms) {
        const release = await acquire(`${key}:${index}`, { ttl: LONG_MS, wait: 1_000, poll: 10 });
        await release();
        locks += 1;
      }
    });
    const { user, system } = process.cpuUsage(cpuBefore);
    return { locks, tookMs: now() - begin, cpuUs: user + system };
  },

  /** One caller locks a new key around an empty callback, again and again. Resolves with the duration of each call. */
  async timeCalls({ key, pauseMs, ms }) {
    const endAt = now() + ms;
    const times = [];

    while (now() < endAt) {
      if (pauseMs > 0) await sleep(pauseMs);
      const calledAt = now();
      await withLock(`${key}:${times.length}`, { ttl: LONG_MS, wait: 1_000, poll: 10 }, async () => undefined);
      times.push(now() - calledAt);
    }
    return times;
  },

  /** All callers want one key, again and again. A caller that still waits when the round ends gives up. */
  async compete({ key, callers, workMs, poll, startAt, endAt }) {
    await sleepUntil(startAt);
    const holds = [];
    const waits = [];

    await crowdOf(callers, async () => {
      for (let askedAt = now(); askedAt < endAt; askedAt = now()) {
        const wait = Math.ceil(endAt - askedAt) + poll;
        const hold = await work(key, { workMs, wait, poll }).catch((error) => {
          // Libraries that count their attempts and add a jitter may give up early.
          if (now() < askedAt + wait / 4) throw error;
        });
        if (hold !== undefined) holds.push(hold);
        waits.push(Math.min(hold?.from ?? now(), endAt) - askedAt);
      }
    });
    return { holds, waits };
  },

  /** Redis is down. Callers with a key each keep arriving at this rate, however many of them are still waiting. */
  async failSteadily({ key, rate, ms }) {
    const [begin, cpuBefore] = [now(), process.cpuUsage()];
    const calls = [];
    const call = async (askedAt) => {
      const outcome = await acquire(`${key}:${calls.length}`, { ttl: LONG_MS, wait: LONG_MS }).catch((error) => error);
      if (outcome.code !== 'LOCK_BACKEND') throw new Error('a call has not failed because of Redis');
      return now() - askedAt;
    };

    while (now() < begin + ms) {
      await sleep(20);
      const due = (rate * Math.min(now() - begin, ms)) / 1_000;
      while (calls.length < due) calls.push(call(now()));
    }
    const times = await Promise.all(calls);
    const { user, system } = process.cpuUsage(cpuBefore);
    return { times, cpuUs: user + system };
  },

  async workOnce({ key, workMs, poll, startAt }) {
    await sleepUntil(startAt);
    return work(key, { workMs, poll });
  },

  /** Never releases the lock. */
  async hold({ key, ttl, poll }) {
    await acquire(key, { ttl, wait: 1_000, poll });
  },
});
