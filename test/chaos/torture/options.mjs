import { readOptions } from '../../support/options.mjs';
import { TOPOLOGIES } from './topologies/index.mjs';
import { GRANTED_TTL_MS } from './worker/sharing-plan.mjs';

/** The longest ttl that callers use, except on the few keys with long leases. */
const SHORT_TTL_MS = 1_500;

/** Defaults for one server. `longTtl` is the ttl of keys that just two workers use. The module gets `backendWait`. */
const ONE_SERVER = { processes: 8, keys: 200, longTtl: 30_000, backendWait: 2_000 };
/**
 * Uses fewer keys, because callers that share locks would otherwise seldom wait. Long leases must expire within the
 * run, because the test cannot delete a dead process's lease from a key that has other holders.
 */
const SHARED_LOCKS = { ...ONE_SERVER, keys: 60, longTtl: 8_000 };
/** Several servers leave less CPU for the workers, and a failover takes longer than the default of `backendWait`. */
const SEVERAL_SERVERS = { processes: 4, keys: 60, longTtl: 8_000, backendWait: 20_000 };

export function readTortureOptions() {
  const given = readOptions({
    topology: { takes: 'NAME', names: TOPOLOGIES, default: 'single' },
    seconds: {
      takes: 'NUMBER',
      default: 60,
      help: 'how long callers and faults go on; from 40 on, at least until each fault has struck',
    },
    processes: { takes: 'NUMBER', help: 'worker processes; default: 8, or 4 beside several servers' },
    keys: { takes: 'NUMBER', help: 'different keys, a few of them hot; default: 200, or 60 with several servers' },
    permits: { takes: 'NUMBER', help: 'up to this many callers hold a lock at once; not on a quorum' },
    tls: { help: 'workers connect with TLS and a password' },
    distance: { takes: 'NUMBER', help: 'ms of a round trip between the workers and each server or Sentinel' },
    replica: { takes: 'NUMBER', help: 'workers set minReplicas, with a replica this many ms away; only on one server' },
    seed: { takes: 'NUMBER', help: 'repeats the choices of a run, not its timing' },
    history: { takes: 'FOLDER', help: 'where a failing run saves its history; default: the temporary folder' },
    package: { takes: 'VERSION', help: 'the workers use this commit, or the package that was built in this folder' },
    other: {
      takes: 'VERSION',
      help: 'every second worker uses this commit, or the package built in this folder, and need not reclaim its locks',
    },
    'no-build': { help: 'uses the package as it was built last' },
  });
  const [topology] = given.topology;
  const { permits, seed = Math.floor(Math.random() * 2 ** 31) } = given;
  if (permits !== undefined && topology === 'quorum') throw new Error('Locks on a quorum have one holder.');
  const oneServer = permits === undefined ? ONE_SERVER : SHARED_LOCKS;
  const { processes, keys, longTtl, backendWait } = topology === 'single' ? oneServer : SEVERAL_SERVERS;
  return {
    ...{ ...given, topology, seed, longTtl, backendWait },
    conditions: { tls: given.tls, roundTripMs: given.distance, replicaRoundTripMs: given.replica },
    processes: given.processes ?? processes,
    keys: given.keys ?? keys,
    shortTtl: permits === undefined ? SHORT_TTL_MS : GRANTED_TTL_MS,
  };
}
