// Checks of what a server is and how it is set up. They only read.
import { AVOID_EVICTION } from '../../../api/errors/remedies.js';
import { evictionPolicyOf } from '../../../locks/stores/redis/eviction-check.js';
import { SERVER_FIELDS } from '../../../locks/stores/scripts/server-info.lua.js';
import { isRejection, type Probe } from '../probe.js';
import { fieldOf, type ServerFacts } from '../server-facts.js';
import { CLUSTER_NODE, reasonOf, remedyForState, REPLICA, SENTINEL } from './explain-failure.js';
import { ok, problem, warning, type Finding } from './finding.js';

const ROUND_TRIP_SAMPLES = 3;

const INFO_SERVER = "return redis.pcall('INFO', 'server')";

/** A lock takes two round trips, so beyond this it adds more than a tenth of a second to a call. */
const SLOW_ROUND_TRIP_MS = 50;

/** Sends a command that locks need. An error reply also shows that the server can be reached. */
export async function ping(probe: Probe): Promise<void> {
  try {
    await probe.send((client) => client.get(probe.keys('key')[0] ?? ''));
  } catch (failure) {
    const isConnected = isRejection(failure) && (failure as { readonly applied?: string }).applied !== 'no';
    if (!isConnected) throw failure;
  }
}

/** The ID of the server's process, if the server tells it. */
export async function readRunId(probe: Probe): Promise<string | undefined> {
  return fieldOf(await probe.sendOptional((client) => client.info('server')), 'run_id');
}

export function checkRole({ mode, role }: ServerFacts, { isOfQuorum }: { readonly isOfQuorum: boolean }): Finding {
  if (mode === 'sentinel') return SENTINEL;
  if (mode === 'cluster' && isOfQuorum) return CLUSTER_NODE;
  if (role === 'replica' || role === 'slave') return REPLICA;
  if (mode === 'cluster') return ok('role', 'The server is a master in a Cluster. Connect your app in Cluster mode.');
  return ok('role', role === undefined ? 'The server does not report being a replica.' : 'The server is a master.');
}

/** Finds nothing without Sentinels. The probe has to be connected, because it queries them when it dials. */
export function checkSentinels({ server }: Probe): Finding[] {
  const reports = server.clients.sentinelReports?.();
  if (reports === undefined) return [];

  const refusals = reports.filter(({ epoch }) => epoch === undefined).length;
  if (refusals === 0) return [ok('sentinels', 'The user may run SENTINEL MASTER.')];

  const refusal = `${refusals} of ${reports.length} Sentinels refuse SENTINEL MASTER.`;
  const message = `${refusal} After a failover, a process may trust a stale Sentinel and use the old master.`;
  return [warning('sentinels', message, 'Grant +sentinel|master to the Sentinel user.')];
}

export function checkVersion({ product, version }: ServerFacts): Finding {
  const [, major, minor] = /^(\d+)\.(\d+)/u.exec(version ?? '') ?? [];
  if (version === undefined || major === undefined) {
    return warning('version', 'The server does not report its version.', 'Make sure that it is Redis 6.2 or later.');
  }

  const isTooOld = Number(major) < 6 || (Number(major) === 6 && Number(minor) < 2);
  const message = `The server is ${product} ${version}.`;
  return isTooOld ? problem('version', message, 'Upgrade it: locks need Redis 6.2 or later.') : ok('version', message);
}

/** Reports the fastest sample, because a busy machine only ever adds time. */
export async function checkRoundTrip(probe: Probe): Promise<Finding> {
  let fastest = Infinity;
  for (let sample = 0; sample < ROUND_TRIP_SAMPLES; sample += 1) {
    const start = performance.now();
    await ping(probe);
    fastest = Math.min(fastest, performance.now() - start);
  }

  const message = `A command takes ${fastest.toFixed(1)} ms.`;
  if (fastest <= SLOW_ROUND_TRIP_MS) return ok('round trip', message);
  const remedy = 'If your app is as far away as this machine, move it closer to the server.';
  return warning('round trip', `${message} Each lock takes two commands.`, remedy);
}

/**
 * Checks that the module can notice a restart, for which it needs the server's run ID. Calls `INFO` from a Lua script,
 * because that is how the module reads it.
 */
export async function checkRestarts(probe: Probe): Promise<Finding> {
  const info = await probe.sendOptional((client) => client.eval(INFO_SERVER, 1, ...probe.keys('trial')));
  const isIdentified = Object.values(SERVER_FIELDS).every((name) => fieldOf(info, name) !== undefined);
  const caveat = 'unless a proxy keeps their connections open. This check cannot see that.';
  if (isIdentified) return ok('restarts', `Holders can reclaim their locks after a restart, ${caveat}`);

  const message =
    'The server does not report its run ID to scripts, so a process only notices a restart or a failover if it fails ' +
    'to connect meanwhile. If a quicker one loses a lock, a second caller can get it.';
  const remedy = 'Grant +info to the user. If the server still refuses INFO, have your database check fencing tokens.';
  return warning('restarts', message, remedy);
}

export async function checkEviction(probe: Probe): Promise<Finding> {
  const info = await probe.sendOptional((client) => client.info('memory'));
  if (typeof info !== 'string' || fieldOf(info, 'maxmemory_policy') === undefined) {
    // A server that has stopped replying must not pass as one that only refuses an optional command.
    await ping(probe);
    const remedy =
      'Grant +info to the user, or verify manually that maxmemory-policy is noeviction. ' +
      'Do not set that on a cache: it would refuse writes once it is full.';
    return warning('eviction', 'The server does not report its eviction policy.', remedy);
  }

  const policy = evictionPolicyOf(info);
  if (policy === undefined || policy === 'noeviction') return ok('eviction', 'The server does not evict keys.');
  return problem(
    'eviction',
    `With the ${policy} policy, a full server evicts held locks, and a second caller can acquire them.`,
    `${AVOID_EVICTION}.`,
  );
}

export async function checkListing(probe: Probe): Promise<Finding> {
  try {
    await probe.send((client) => client.scan('0', 'COUNT', '1'));
    return ok('listing', 'The user may run SCAN.');
  } catch (failure) {
    await ping(probe);
    const reason = reasonOf(failure);
    const remedy =
      remedyForState(failure) ??
      'If you need them, grant +scan to the user, and avoid proxies that block it. ' +
        'SCAN shows the user the names of all keys in the database.';
    return warning('listing', `Locks work without SCAN, but list, jobs and the dashboard do not: ${reason}.`, remedy);
  }
}
