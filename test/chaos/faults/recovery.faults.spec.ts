// Three processes live through all faults of a topology. Once the servers have recovered, each process has to log the
// end of its outages and refusals, report `up`, get locks, and log the next outage.
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { eventually } from '../../support/eventually.js';
import type { RedisServer } from '../../support/redis-server.js';
import { LONG, type Fault } from '../harness/faults/fault.js';
import { effectsOn, faultsOn } from '../harness/faults/faults.js';
import { prepareStrike, strike, type Site } from '../harness/faults/strike.js';
import { STARTS, TOPOLOGIES, type TopologyName } from '../harness/servers/start-topology.js';
import { Witness } from './support/witness-process.js';
import { DOWN_AFTER_MS, startProxies, throughProxies } from './support/world.js';

/** Recovery times from docs/monitoring.md. A changed address takes longer, as an idle process checks it every 25 s. */
const RECOVERY_MS = 15_000;
const RECOVERY_AFTER_A_MOVE_MS = 40_000;

const QUORUM_MARKER = 'lock:\u001fquorum';

/** With short leases and waits, a process is idle soon after its last call. */
const DEFAULTS = { ttl: 1_000, backendWait: 100 };

/** Open connections go silent, and new ones fail. This needs proxies during a failover, which only this spec has. */
const MACHINE_VANISHES: Fault = {
  name: 'a machine that vanishes',
  lasts: 2 * LONG,
  takeover: 'abrupt',
  begin: async ({ server, proxy }) => {
    proxy?.halfOpen();
    await server.kill();
    return () => server.restart();
  },
};

/** Faults with other `needs` act inside the test's own process, so they cannot reach the child processes. */
const strikesFromOutside = ({ needs }: Fault): boolean => needs === undefined || needs === 'proxy';

/** Ends a quorum server's quarantine, as an operator may. After a data loss, the quarantine blocks its locks. */
async function endQuarantine(server: RedisServer): Promise<void> {
  const marker = (await eventually(() => server.command('GET', QUORUM_MARKER))) as string;
  await server.command('SET', QUORUM_MARKER, marker.replace(/opens \d+/u, `opens ${Date.now()}`));
}

/** Waits until the process has recovered. Reads the log first, because a health check could itself cause recovery. */
async function untilRecovered(witness: Witness, limitMs: number): Promise<void> {
  const checkLog = (): void => expect(witness.linesWithoutEnd).toEqual([]);

  await eventually(async () => {
    checkLog();
    await witness.request('checkHealth');
    checkLog();
    return true;
  }, limitMs).catch(({ cause }: Error) => {
    throw new Error(`The ${witness.name} process has not recovered: ${String(cause)}`);
  });
}

describe.each(TOPOLOGIES)('recovery on the topology "%s"', (name: TopologyName) => {
  let site: Site;
  let closedPort: number;
  let busy: Witness;
  /** This process takes locks during each fault, and stops before the repair. */
  let pausing: Witness;
  let idle: Witness;

  const inEachProcess = (step: (witness: Witness) => Promise<unknown>) => Promise.all([busy, pausing, idle].map(step));
  const untilAllRecovered = (limitMs = RECOVERY_MS) => inEachProcess((witness) => untilRecovered(witness, limitMs));
  const lockEverywhere = () => inEachProcess((witness) => eventually(() => witness.request('lockEverywhere')));

  beforeAll(async () => {
    const topology = await STARTS[name](DOWN_AFTER_MS);
    const proxies = await startProxies(topology);
    site = { name, topology, proxies, scaled: (ms) => ms };
    closedPort = await freePort();

    const options = { connection: throughProxies(topology.connection, proxies), defaults: DEFAULTS };
    const start = (role: string) => Witness.start(role, options);
    [busy, pausing, idle] = await Promise.all([start('busy'), start('pausing'), start('idle')]);
    await lockEverywhere();
    await busy.request('startTraffic');
  });

  async function play(fault: Fault): Promise<void> {
    const { lasts, isTakenOver = false } = effectsOn(name, fault);
    await prepareStrike(fault, site);
    await pausing.request('startTraffic');
    const { end } = await strike(fault, site);

    try {
      await sleep(lasts);
      await pausing.request('stopTraffic');
      // In production, the old master may never come back. So the processes have to recover while it is still away.
      if (isTakenOver) await untilAllRecovered();
    } finally {
      await end();
      await site.topology.untilSettled();
      if (name === 'quorum') await Promise.all(site.topology.nodes.map(endQuarantine));
    }
  }

  async function cutOffUntilLogged(): Promise<void> {
    const proxies = [...(site.proxies?.values() ?? [])];
    const logging = inEachProcess(({ logged }) => {
      const before = logged.outage;
      return eventually(() => logged.outage > before);
    });

    for (const proxy of proxies) {
      proxy.leadTo(closedPort);
      proxy.cut();
    }
    await logging.finally(() => proxies.forEach((proxy) => proxy.leadTo(undefined)));
  }

  it.each([MACHINE_VANISHES, ...faultsOn(name).filter(strikesFromOutside)])('after $name', async (fault) => {
    const limitMs = fault.movesAddress === true ? RECOVERY_AFTER_A_MOVE_MS : RECOVERY_MS;
    await play(fault);
    await untilAllRecovered(limitMs);
    await lockEverywhere();
    // Checks again, because an idle process may only have noticed the fault through the locks that it just took.
    await untilAllRecovered(limitMs);

    await cutOffUntilLogged();
    await untilAllRecovered();
  });

  it('after a refusal that each process has logged', async () => {
    const masters = await site.topology.masters();
    const limitMemory = (bytes: number) =>
      Promise.all(masters.map((master) => master.command('CONFIG', 'SET', 'maxmemory', bytes)));

    const logging = inEachProcess(({ logged }) => {
      const before = logged.refusal;
      return eventually(() => logged.refusal > before);
    });
    await limitMemory(1);
    await inEachProcess((witness) => expect(witness.request('lockEverywhere')).rejects.toThrow('OOM'));
    await logging;

    await limitMemory(0);
    await untilAllRecovered();
  });
});
