// Decides whether a command uses the server in its URL alone, or the Cluster that this server belongs to.
//
// A server is used alone if it serves each slot that the command needs. That includes the only master of a Cluster,
// which may announce an address that this machine cannot reach. An ACL or a proxy may deny the commands that describe a
// Cluster, so the proof is an empty script with a key in the slot.
import { fullMessageOf } from '../../../api/errors/full-message.js';
import { LockBackendError } from '../../../api/errors/lock-backend.error.js';
import { clientFactoryFor } from '../../../locks/stores/connection/client-factory.js';
import { isReply } from '../../../locks/stores/connection/redis-failure.js';
import { NO_LOCK } from '../../../locks/stores/redis/redis-keys.js';
import { isRejection, Probe } from '../probe.js';
import { readFacts } from '../server-facts.js';
import type { Target } from '../target.js';
import { lockSlotsOf } from './lock-slots.js';

/** The replies of a node that does not serve a key, or not all keys of its slot. */
const REDIRECTION = /^(?:MOVED|ASK|TRYAGAIN|CLUSTERDOWN)\b/u;

/** About 150 kB of commands, which a slow network still sends within one timeout. */
const SLOTS_AT_ONCE = 2_048;

/**
 * The target that has all locks and jobs whose keys begin with `start`.
 *
 * @throws {StoreFailure} when the server does not reply.
 */
export async function wholeTarget(target: Target, start = ''): Promise<Target> {
  const { endpoint, keyPrefix, asCluster } = target;
  if (asCluster === undefined || endpoint.kind !== 'server') return target;

  const clients = clientFactoryFor(endpoint);
  const space = { clientPrefix: clients.options.keyPrefix, prefix: keyPrefix + start };
  const probe = new Probe({ clients, space, key: NO_LOCK });
  return (await servesAllSlots(probe)) ? target : { ...target, endpoint: asCluster };
}

/** Runs a command, and runs it again on the whole Cluster if a node that was used alone has redirected it. */
export async function followingRedirection<T>(target: Target, run: (target: Target) => Promise<T>): Promise<T> {
  try {
    return await run(target);
  } catch (error) {
    const { endpoint, asCluster = endpoint } = target;
    if (asCluster === endpoint || !isRedirection(error)) throw error;

    const node = /^(?:MOVED|ASK) \d+ (\S+)/u.exec(replyIn(error))?.[1];
    return run({ ...target, endpoint: asCluster }).catch((failure: unknown) => {
      if (node === undefined || !(failure instanceof LockBackendError)) throw failure;

      const hint = `The key belongs to the Cluster node ${node}. Check that it is running. If you use a tunnel, point it at that node.`;
      throw new Error(`${fullMessageOf(failure)} ${hint}`, { cause: failure });
    });
  }
}

async function servesAllSlots(probe: Probe): Promise<boolean> {
  const { slots, keyIn } = lockSlotsOf(probe.server.space);

  // 1. A Cluster refuses keys of two slots in one script, so the usual server needs only this command.
  try {
    await probe.runEmptyScript(slots.slice(0, 2).map(keyIn));
    return true;
  } catch (failure) {
    if (isRedirection(failure)) return false;
    if ((failure as { readonly applied?: string }).applied === 'no') throw failure;
  }

  // 2. A proxy that shards by itself refuses such a script too. It serves each slot, and scans all its shards.
  const { mode } = await readFacts(probe);
  if (mode === 'standalone') return true;

  // 3. Try the slots one by one.
  const untried = await slotsToTry(probe, slots);
  try {
    while (untried.length > 0) {
      const keys = untried.splice(0, SLOTS_AT_ONCE).map(keyIn);
      await probe.send((client) => Promise.all(keys.map((key) => client.eval('return 1', 1, key))));
    }
    return true;
  } catch (failure) {
    if (isRedirection(failure)) return false;
    if (!isRejection(failure)) throw failure;

    // The script is refused for another reason, such as an ACL. A known node of a Cluster has then proven nothing.
    return mode !== 'cluster';
  }
}

/** The first slot of each range that has one master or none. All slots, if the server does not name its ranges. */
async function slotsToTry(probe: Probe, slots: readonly number[]): Promise<number[]> {
  const ranges = await probe.sendOptional((client) => client.cluster('SLOTS'));
  if (!Array.isArray(ranges) || ranges.length === 0) return [...slots];

  const starts = new Set((ranges as [from: number, to: number][]).flatMap(([from, to]) => [from, to + 1]));
  return slots.filter((slot, index) => index === 0 || starts.has(slot));
}

function isRedirection(error: unknown): boolean {
  return REDIRECTION.test(replyIn(error));
}

function replyIn(error: unknown): string {
  if (!Error.isError(error)) return '';
  return isReply(error) ? error.message : replyIn(error.cause);
}
