import { holdersIn, ownerPid } from '../holders.mjs';
import { allKeys, STORED_PREFIX } from '../keys.mjs';
import { COMPARE_AND_DELETE } from './compare-and-delete.mjs';
import { isConnectionLost } from './connection-lost.mjs';

/**
 * Deletes the long leases of a dead process, as an operator would, except on keys that also have other holders. Waiters
 * are not notified of the deletion.
 */
export async function clearAfter(pid, server, processes) {
  const keys = allKeys(0, processes).map((key) => STORED_PREFIX + key);
  try {
    await server.use(async (client) => {
      // Uses one `GET` per key, because a Cluster stores the keys on different nodes.
      const values = await Promise.all(keys.map((key) => client.get(key)));
      const isDead = (value) => value !== null && holdersIn(value, 0).every(({ text }) => ownerPid(text) === pid);
      const dead = keys.map((key, index) => [key, values[index]]).filter(([, value]) => isDead(value));
      await Promise.all(dead.map(([key, value]) => client.eval(COMPARE_AND_DELETE, 1, key, value)));
    });
  } catch (error) {
    if (!isConnectionLost(error)) throw error;
  }
}
