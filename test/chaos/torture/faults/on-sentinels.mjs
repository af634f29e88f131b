// The faults that need Sentinels. Most are planned failovers that a process could miss. The old master stays writable,
// so a process that keeps using it becomes a second holder. A running process can always reach a Sentinel that knows of
// the failover, so the manual's promise applies: processes leave the old master within a second, as usual.
import { setTimeout as sleep } from 'node:timers/promises';
import { faultNamed } from '../../harness/faults/faults.ts';
import { now } from '../../harness/clock.mjs';
import { until } from '../topologies/until.mjs';
import { clearAfter } from './clear-after.mjs';
import { failOver } from './fail-over.mjs';

const PLANNED = faultNamed('replaced as planned');
const FRESH_SETTINGS = 'a Sentinel restarts with fresh settings';

/** The range in ms for how long the old master stays writable after the takeover. Workers must leave it within 1 s. */
const TWO_MASTERS_MS = [2_000, 3_000];

/**
 * Each function prepares one failover fault. It returns `repair()`, and maybe `onTakeover()`, which runs once the
 * Sentinels name the new master. `victim` is the targeted worker, and `proxies` connect it to the Sentinels.
 */
const SETUPS = {
  async 'failover while a Sentinel is frozen'({ server: { topology }, random }) {
    const sentinel = random.pick(...topology.sentinels);
    await topology.freezeSentinel(sentinel);
    return { repair: () => sentinel.resume() };
  },

  'failover while a worker is cut off from two Sentinels'({ proxies, random }) {
    const [, ...cutOff] = random.shuffled(proxies);
    for (const proxy of cutOff) proxy.set('black-hole');
    return { repair: () => mend(cutOff) };
  },

  'failover whose announcements a worker misses'({ proxies }) {
    for (const proxy of proxies) proxy.halfOpen('subscribers');
    return { repair: () => mend(proxies) };
  },

  async 'failover while a worker is halted in a dial'({ server, crew, victim, proxies, processes }) {
    // Replaces the worker, since a new process has no subscriptions and so cannot receive the failover announcement.
    await crew.kill(victim);
    const successor = crew.successorOf(victim);
    successor.isReserved = true;

    // The worker freezes with a query in flight. After the failover, it reads a reply that still names the old master.
    await haltAtNextQuery(successor, proxies);
    await clearAfter(victim.pid, server, processes);

    const resume = () => void successor.child.kill('SIGCONT');
    return {
      onTakeover: resume,
      repair() {
        resume();
        successor.isReserved = false;
      },
    };
  },

  async 'failover after which a worker starts beside an outdated Sentinel'(context) {
    const { server, crew, master, victim, proxies, processes } = context;
    const outdated = await server.topology.startOutdatedSentinel(master);
    // Redirects the first Sentinel's address, because a process that asks the Sentinels in turn starts there.
    const [first] = proxies;
    first.leadTo(outdated.port);
    first.cut();

    let successor;
    return {
      async onTakeover() {
        await crew.kill(victim);
        successor = crew.successorOf(victim);
        successor.isReserved = true;
        await clearAfter(victim.pid, server, processes);
        await until(() => successor.isReady);
      },
      async repair() {
        if (successor !== undefined) successor.isReserved = false;
        first.leadTo(undefined);
        first.cut();
        await outdated.stop();
      },
    };
  },
};

export function onSentinels({ name: topology }) {
  if (topology !== 'sentinel') return {};

  const failOvers = Object.keys(SETUPS).map((name) => [name, { weight: 2, inject: (context) => play(name, context) }]);
  // The restart comes first: only before the first failover does a fresh Sentinel have the same epoch as the others.
  return { ...Object.fromEntries(failOvers), [FRESH_SETTINGS]: { weight: 2, comes: 'first', inject: restartAfresh } };
}

/** Restarts a Sentinel like a new pod, with an empty server as master. It is outvoted, so all checks still apply. */
async function restartAfresh({ server, history, random }) {
  if (!(await server.isReadyForFault())) return false;

  const from = now();
  const repair = await server.topology.restartAfresh(random.pick(...server.topology.sentinels));
  try {
    await sleep(random.between(...TWO_MASTERS_MS));
    return true;
  } finally {
    await repair();
    history.strikes.push({ name: FRESH_SETTINGS, from, to: now() });
  }
}

async function play(name, context) {
  const { server, crew, history, random } = context;
  if (!(await server.isReadyForFault())) return false;
  const master = await server.topology.master();
  const victim = crew.pick(random);
  if (victim === undefined) return false;

  // Shields the victim from other faults. After a restart or long pause it would query the Sentinels, hiding a bug.
  victim.isReserved = true;
  const from = now();
  let setup;
  let repaired;
  const repair = () => (repaired ??= Promise.resolve(setup?.repair()));
  try {
    setup = await SETUPS[name]({ ...context, master, victim, proxies: server.sentinelProxiesOf(victim) });
    const fault = { ...PLANNED, begin: (place) => PLANNED.begin(place).then(() => repair) };
    const place = { topology: server.topology, server: master };
    const away = random.between(...TWO_MASTERS_MS);
    return await failOver({ server, crew, history, fault, place, away, onTakeover: setup.onTakeover, isHurried: true });
  } finally {
    await repair();
    victim.isReserved = false;
    history.strikes.push({ name: `${name} (worker ${victim.name} or its successor)`, from, to: now() });
  }
}

/** Lets the proxies forward again. Also cuts their connections, because a stream that has lost bytes is unusable. */
function mend(proxies) {
  for (const proxy of proxies) {
    proxy.set('forward');
    proxy.cut();
  }
}

/** Halts the worker before its next query for the master reaches a Sentinel. */
async function haltAtNextQuery(worker, proxies) {
  let isHalted = false;
  const halt = () => (isHalted = worker.child.kill('SIGSTOP'));
  const stops = proxies.map((proxy) => proxy.onCommand('get-master-addr-by-name', halt));
  try {
    await until(() => isHalted);
  } finally {
    for (const stop of stops) stop();
  }
}
