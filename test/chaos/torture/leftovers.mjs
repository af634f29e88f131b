import { setTimeout as sleep } from 'node:timers/promises';
import { REDIAL_MS } from '../harness/checker/grace.ts';
import { now } from '../harness/clock.mjs';
import { holdersIn, ownerPid } from './holders.mjs';
import { isLong, MARKER, STORED_PREFIX } from './keys.mjs';
import { valueIn } from './tickets.mjs';

/** The longest `minHold` of a caller. */
const LONGEST_MIN_HOLD_MS = 400;
const MARGIN_MS = 100;
/** How long a killed process's entry may stay in a lock's queue. */
const QUEUE_MS = 40_000;
const QUEUES = '*queue';
const POLL_MS = 250;

const escaped = STORED_PREFIX.replaceAll(/[[\]*?\\]/g, '\\$&');

async function keysLike(client, pattern) {
  const found = [];
  for await (const keys of client.scanStream({ match: pattern, count: 1_000 })) found.push(...keys);
  return found.filter((key) => key !== MARKER);
}

const flat = async (lists) => (await lists).flat();
const queuesOf = (server) => flat(server.everywhere((client) => keysLike(client, QUEUES)));

/** The held locks and their owners. On a quorum, a value on only one of three servers locks nothing. */
async function locksWithOwners(server) {
  const all = await flat(
    server.everywhere(async (client) => {
      const keys = await keysLike(client, `${escaped}*`);
      const ownersOf = async (key) => {
        const [value, ttl] = await Promise.all([client.get(key), client.pttl(key)]);
        return holdersIn(value).map(({ text }) => ({ key, text, ttl, pid: ownerPid(text) }));
      };
      return flat(Promise.all(keys.map(ownersOf)));
    }),
  );
  const isElsewhere = (one) => all.some((other) => other !== one && other.key === one.key && other.pid === one.pid);
  return server.isQuorum ? all.filter(isElsewhere) : all;
}

const keysWithoutExpiry = (server) =>
  flat(
    server.everywhere(async (client) => {
      const keys = await keysLike(client, '*');
      const times = await Promise.all(keys.map((key) => client.pttl(key)));
      return keys.filter((_, index) => times[index] === -1);
    }),
  );

async function queuesAfterExpiry(server) {
  const until = now() + QUEUE_MS + MARGIN_MS;
  for (;;) {
    const queues = await queuesOf(server);
    if (queues.length === 0 || now() > until) return queues;
    await sleep(POLL_MS);
  }
}

/** The locks of processes that shut down completely, except those that they handed off. */
async function locksOfEnded(server, pids, { handOffs }) {
  await sleep(LONGEST_MIN_HOLD_MS + MARGIN_MS);
  const moving = [...handOffs].filter(([, { until }]) => until + MARGIN_MS > now()).map(([ticket]) => valueIn(ticket));
  const locks = await locksWithOwners(server);
  return locks.filter(({ pid, text }) => pids.has(pid) && !moving.includes(text));
}

/** Records the locks that a worker has left behind after its shutdown, which began at `since`. */
export async function reportLocksOf({ pid, name }, since, server, history) {
  const left = await locksOfEnded(server, new Set([pid]), history);
  const at = now();
  for (const { key, text, ttl } of left) {
    const [, handOff] = [...history.handOffs].find(([ticket]) => valueIn(ticket) === text) ?? [];
    const ticket = handOff === undefined ? 'without a ticket' : `with a ticket until ${handOff.until.toFixed()}`;
    history.orphans.push({ since, at, what: `${key}, held for ${ttl} ms more, ${ticket}, by ${text} of ${name}` });
  }
}

/**
 * Finds what is wrongly left in Redis after all processes have ended:
 *
 * - locks of processes that shut down completely, unless the lock was handed off
 * - locks that outlast a wait of `shortTtl`, except the long leases of killed processes
 * - queues that should have expired, and keys that never expire
 */
export async function findLeftovers(server, { endedPids, killedPids, names }, { shortTtl }, history) {
  const ofEnded = await locksOfEnded(server, endedPids, history);
  await sleep(shortTtl);
  const atLast = (await locksWithOwners(server)).filter(
    ({ key, pid }) => !(killedPids.has(pid) && isLong(key.slice(STORED_PREFIX.length))),
  );
  // Locks left behind during an outage are tolerated. This is decided last, as unplanned failovers are recorded late.
  // An older copy of the data also brings back released locks, which a process releases again once it has reconnected.
  const rollbacks = history.changes
    .filter(({ lacksWritesSince }) => Number.isFinite(lacksWritesSince))
    .map(({ from, reachableAt }) => ({ from, to: reachableAt + REDIAL_MS }));
  const wasAvailable = ({ since, at }) =>
    ![...history.outages, ...rollbacks].some(({ from, to }) => from < at && to > since);
  const describe = ({ what, since, at }) => {
    const faults = history.strikes.filter(({ from, to }) => from < at && to > since).map(({ name }) => name);
    return `${what}, which ended from ${since.toFixed()} to ${at.toFixed()}; faults: ${faults.join(', ') || 'none'}`;
  };
  const describeLast = ({ key, text, pid }) => `${key}, held by ${text} of ${names.get(pid)}`;
  const orphans = [
    ...history.orphans.filter(wasAvailable).map(describe),
    ...new Map([...ofEnded, ...atLast].map((lock) => [lock.key, describeLast(lock)])).values(),
  ];
  const queuesAtFirst = (await queuesOf(server)).length;
  const queues = await queuesAfterExpiry(server);
  return { orphans, queues, queuesAtFirst, endless: await keysWithoutExpiry(server) };
}
