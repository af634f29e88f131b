import { expect, it } from '@jest/globals';
import { untilServers } from '../../chaos/harness/servers/until-servers.js';
import { STARTS, TOPOLOGIES, type TopologyName } from '../../chaos/harness/servers/start-topology.js';
import type { Topology } from '../../chaos/harness/servers/topology.js';
import { cleanUp } from '../../support/clean-up.js';
import { startContext } from '../../support/nest-context.js';
import type { RedisServer } from '../../support/redis-server.js';

/** No lease, wait or failure detector ends during a test. Only the test makes something happen. */
const NEVER = 3_600_000;
const STORED = 'lock:a';

interface Servers {
  readonly connection: Topology['connection'];
  /** Kills a server that has the lock, once no data would be lost, and resolves when it is replaced. */
  failOver(): Promise<unknown>;
}

const untilStoredOn = (nodes: readonly RedisServer[]): Promise<unknown> =>
  Promise.all(nodes.map((node) => untilServers(async () => String(await node.command('KEYS', STORED)) === STORED)));

const SERVERS: Record<TopologyName, () => Promise<Servers>> = {
  async single() {
    const { connection, nodes } = await STARTS.single();
    return { connection, failOver: () => nodes[0]!.restart() };
  },
  async sentinel() {
    const sentinels = await STARTS.sentinel(NEVER);
    const failOver = async (): Promise<unknown> => {
      const master = await sentinels.master();
      await untilStoredOn(sentinels.nodes);
      await master.kill();
      await sentinels.replace();
      return sentinels.untilPromoted(master);
    };
    return { connection: sentinels.connection, failOver };
  },
  async cluster() {
    // The node timeout also sets how often nodes gossip, so `NEVER` would slow down the start of the Cluster.
    const cluster = await STARTS.cluster(60_000);
    const failOver = async (): Promise<unknown> => {
      const master = await cluster.ownerOf(STORED);
      const replicas = await cluster.replicasOf(master);
      await untilStoredOn(replicas);
      await master.kill();
      await replicas[0]!.command('CLUSTER', 'FAILOVER', 'TAKEOVER');
      return cluster.untilPromoted(master);
    };
    return { connection: cluster.connection, failOver };
  },
  async quorum() {
    const { connection, nodes } = await STARTS.quorum();
    const failOver = async (): Promise<void> => {
      await untilStoredOn(nodes);
      await nodes[0]!.kill();
      // Closing an app waits for its servers, so they have to be reachable again by then.
      cleanUp(() => nodes[0]!.restart());
    };
    return { connection, failOver };
  },
};

it.each(TOPOLOGIES)('a lock outlasts a killed server, and then goes to the next caller: %s', async (name) => {
  const { connection, failOver } = await SERVERS[name]();
  const defaults = { ttl: NEVER, wait: NEVER, backendWait: NEVER };
  const lock = { connection, keyPrefix: 'lock:', shutdownGrace: 0, defaults };
  const [one, other] = [(await startContext({ lock })).locks, (await startContext({ lock })).locks];
  const order: string[] = [];
  const first = await one.acquire('a');

  await failOver();
  for (const locks of [one, other]) await untilServers(() => locks.inspect('a'));
  expect(await other.tryAcquire('a')).toBeNull();

  const next = other.acquire('a').finally(() => order.push('acquired'));
  await first.extend(NEVER);
  expect(first.isHeld).toBe(true);
  order.push('releasing');
  await first.release();

  expect((await next).fencingToken).toBeGreaterThan(first.fencingToken);
  expect(order).toEqual(['releasing', 'acquired']);
});
