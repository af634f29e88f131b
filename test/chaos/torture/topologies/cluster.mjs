import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from 'ioredis';
import { now } from '../../harness/clock.mjs';
import { STORED_PREFIX } from '../keys.mjs';
import { useClient } from './use-client.mjs';

/**
 * Options for the client that polls the locks. It switches to a new master as soon as there is one. It has no
 * `commandTimeout`, because ioredis leaves the errors of its own internal commands unhandled.
 */
const READER = { slotsRefreshInterval: 200, retryDelayOnFailover: 20 };
const READ_TIMEOUT_MS = 400;
const FAILOVER_POLL_MS = 500;

/** Three masters with a replica each. */
export async function openCluster({ servers, topology, history, keys }) {
  const slots = new Map();
  for (const key of keys) slots.set(key, await topology.slotOf(STORED_PREFIX + key));
  const redisOptions = { disconnectTimeout: 20, password: topology.nodes[0].password };
  const reader = new Cluster(topology.connection.cluster, { ...READER, redisOptions });
  reader.on('error', () => undefined);

  /** Runs `send` on the node that owns the key's slot. Its command is never retried. */
  const at = async (key, send) => useClient((await topology.ownerOf(key)).url, send);
  const byKey = {
    get: (key) => at(key, (client) => client.get(key)),
    del: (key) => at(key, (client) => client.del(key)),
    set: (key, ...args) => at(key, (client) => client.set(key, ...args)),
    eval: (script, count, key, ...args) => at(key, (client) => client.eval(script, count, key, ...args)),
  };

  const read = (key) => Promise.race([reader.get(STORED_PREFIX + key).catch(() => undefined), sleep(READ_TIMEOUT_MS)]);

  const keysIn = (ranges) =>
    keys.filter((key) => ranges.some(([from, to]) => from <= slots.get(key) && slots.get(key) <= to));

  let last = { view: await topology.view(), at: now() };
  /** Records failovers that the test did not cause. On a busy machine, a replica may replace a healthy master. */
  async function noticeFailOvers() {
    const [before, at, isExpected] = [last, now(), servers.isFailingOver];
    last = { view: await topology.view(), at };
    if (isExpected || servers.isFailingOver) return;
    const wasMaster = ({ node }) => before.view.some((other) => other.node === node && other.slots.length > 0);
    for (const { slots: ranges } of last.view.filter((one) => one.slots.length > 0 && !wasMaster(one)))
      history
        .failOver({ kind: 'by itself', keys: keysIn(ranges), losesWrites: true, from: before.at })
        .isWritable(now());
  }
  setInterval(() => void noticeFailOvers().catch(() => undefined), FAILOVER_POLL_MS).unref();

  return {
    read: () => Promise.all(keys.map(read)),
    use: (action) => action(byKey),
    keysOf: async (master) => keysIn((await topology.view()).find(({ node }) => node === master)?.slots ?? []),
  };
}
