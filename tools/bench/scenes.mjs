import { setTimeout as sleep } from 'node:timers/promises';
import { now } from '../../test/chaos/harness/clock.mjs';
import { countCommands } from './prepare.mjs';
import { median } from './statistics.mjs';

/** How long it takes until all processes know when to start. */
const BARRIER_MS = 20;

/** What the scenes measure. Only the first figure of a scene decides which other library is the best. */
export const FIGURES = {
  time: { title: 'time per lock, ms' },
  rate: { title: 'locks a second', isMoreBetter: true },
  cpu: { title: 'CPU of the app per lock, µs' },
  slowest: { title: 'p99 of the wait, ms' },
  commands: { title: 'commands per lock' },
  delay: { title: 'until the second caller has the lock, ms' },
  takeover: { title: 'from the kill until a waiter has the lock, ms' },
  failure: { title: 'median time to the error, ms' },
  failureCpu: { title: 'CPU of the app per call, µs' },
};

/**
 * - `processes`: how many each contestant gets
 * - `tunedPoll`: the polling interval of the other libraries when they are tuned, in ms. Without it, no caller waits
 * - `isNear`: Redis is on loopback, without the proxy
 * - `isOursOnly`: no other library plays
 * - `warmUp(worker, key)`: one turn of the warm-up. By default, 50 callers acquire and release a key each
 * - `play({ key, poll, workers, startWorker, server })`: plays one round, and resolves with its figures
 */
export const SCENES = {
  request: {
    title: '`withLock()` on a free key, one caller who pauses for 10 ms, Redis on loopback',
    processes: 1,
    isNear: true,
    warmUp: (worker, key) => worker.ask('timeCalls', { key, pauseMs: 0, ms: 500 }),
    async play({ key, workers: [worker] }) {
      return { time: median(await worker.ask('timeCalls', { key, pauseMs: 10, ms: 1_000 })) };
    },
  },
  'keys-1': ownKeys(1),
  'keys-20': ownKeys(20),
  'keys-50': ownKeys(50),
  'keys-256': ownKeys(256),
  'near-1': ownKeys(1, true),
  'near-50': ownKeys(50, true),
  'double-click': {
    title: 'A double click on two processes, 5 ms of work',
    processes: 2,
    tunedPoll: 1,
    play: clickTwice,
  },
  'hot-key': {
    title: 'One key, 4 processes with 10 callers, 5 ms of work',
    processes: 4,
    tunedPoll: 10,
    play: (round) => compete(round, { callers: 10, workMs: 5, ms: 2_000 }),
  },
  crowd: {
    title: 'One key, one process with 200 callers, 1 ms of work',
    processes: 1,
    tunedPoll: 10,
    play: (round) => compete(round, { callers: 200, workMs: 1, ms: 600 }),
  },
  killed: { title: 'The holder is killed, with a lease of 500 ms', processes: 1, tunedPoll: 10, play: killHolder },
  outage: outage(600),
  'outage-limited': outage(600, 25),
};

function ownKeys(callers, isNear = false) {
  const who = callers === 1 ? 'One caller' : `${callers} callers with a key each`;
  return {
    title: `${who}, no work${isNear ? ', Redis on loopback' : ''}`,
    processes: 1,
    isNear,
    async play({ key, workers: [worker] }) {
      const { locks, tookMs, cpuUs } = await worker.ask('useOwnKeys', { key, callers, ms: 400 });
      return { rate: (1_000 * locks) / tookMs, cpu: cpuUs / locks };
    },
  };
}

/** The other libraries leave an outage to the retries of ioredis, so their figures would only show its options. */
function outage(rate, cpuPercent) {
  const limit = cpuPercent === undefined ? '' : `, ${cpuPercent} % of a core`;
  return {
    title: `Redis refuses connections for 10 s, ${rate} calls a second${limit}`,
    processes: 1,
    isNear: true,
    isOursOnly: true,
    async play({ key, workers: [worker], server }) {
      await server.kill();
      const calling = worker.ask('failSteadily', { key, rate, ms: 10_000 });
      if (cpuPercent !== undefined) await worker.limitCpu(cpuPercent, calling);
      const { times, cpuUs } = await calling.finally(() => server.restart());
      return { failure: median(times), failureCpu: cpuUs / times.length };
    },
  };
}

async function clickTwice({ key, poll, workers }) {
  const delays = [];
  for (let click = 0; click < 3; click += 1) {
    const terms = { key: `${key}:${click}`, workMs: 5, poll, startAt: now() + BARRIER_MS };
    const [, second] = inOrder(await Promise.all(workers.map((worker) => worker.ask('workOnce', terms))));
    delays.push(second.from - second.askedAt);
  }
  return { delay: median(delays) };
}

async function compete({ key, poll, workers, server }, { callers, workMs, ms }) {
  const commandsBefore = await countCommands(server);
  const startAt = now() + BARRIER_MS;
  const terms = { key, callers, workMs, poll, startAt, endAt: startAt + ms };
  const [commandsAtEnd, ...parts] = await Promise.all([
    sleep(terms.endAt - now()).then(() => countCommands(server)),
    ...workers.map((worker) => worker.ask('compete', terms)),
  ]);

  const locks = inOrder(parts.flatMap(({ holds }) => holds)).filter(({ from }) => from < terms.endAt).length;
  if (locks === 0) throw new Error('nobody got the lock');

  const waits = Float64Array.from(parts.flatMap((part) => part.waits)).sort();
  return {
    rate: (1_000 * locks) / ms,
    slowest: waits[Math.floor(0.99 * waits.length)],
    commands: (commandsAtEnd - commandsBefore) / locks,
  };
}

async function killHolder({ key, poll, workers: [waiter], startWorker }) {
  const holder = await startWorker();
  await holder.ask('hold', { key, ttl: 500, poll });
  const waiting = waiter.ask('workOnce', { key, workMs: 0, poll, startAt: 0 });

  // At a random moment, which fits no polling interval, and before any library renews the lease.
  await sleep(20 + 50 * Math.random());
  holder.kill();
  const killedAt = now();

  const { from } = await waiting;
  if (from < killedAt) throw new Error('two callers had the lock at once');
  return { takeover: from - killedAt };
}

function inOrder(holds) {
  const sorted = holds.toSorted((one, other) => one.from - other.from);
  const overlaps = sorted.slice(1).some(({ from }, index) => from < sorted[index].to);
  if (overlaps) throw new Error('two callers had the lock at once');
  return sorted;
}
