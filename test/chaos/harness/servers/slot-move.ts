import { eventually } from '../../../support/eventually.js';
import type { RedisServer } from '../../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import type { ClusterNode } from './redis-cluster.js';

const MIGRATE_MS = 5_000;

/** Moves a slot from one master to another in the same steps as redis-cli. A test may wait between the steps. */
export class SlotMove {
  /** `masters`: all masters, because each has to know the new owner. */
  constructor(
    readonly slot: number,
    private readonly source: ClusterNode,
    private readonly target: ClusterNode,
    private readonly masters: readonly RedisServer[],
  ) {}

  /** Starts the move. From now on, if the source lacks a key of the slot, it redirects the command to the target. */
  async begin(): Promise<void> {
    const { slot, source, target } = this;
    await target.node.command('CLUSTER', 'SETSLOT', slot, 'IMPORTING', source.id);
    await source.node.command('CLUSTER', 'SETSLOT', slot, 'MIGRATING', target.id);
  }

  /** Moves up to `count` of the slot's keys to the target, and returns their names. */
  async moveKeys(count = Infinity): Promise<string[]> {
    const { slot, source, target } = this;
    const { host, port, password } = target.node;
    const login = password === undefined ? [] : ['AUTH', password];
    const moved: string[] = [];
    while (moved.length < count) {
      const limit = Math.min(count - moved.length, 100);
      const keys = (await source.node.command('CLUSTER', 'GETKEYSINSLOT', slot, limit)) as string[];
      if (keys.length === 0) break;
      // Retries, as the target may time out on a busy machine. The keys may then be on both servers, hence `REPLACE`.
      await eventually(
        () => source.node.command('MIGRATE', host, port, '', 0, MIGRATE_MS, 'REPLACE', ...login, 'KEYS', ...keys),
        HANG_TIMEOUT_MS,
      );
      moved.push(...keys);
    }
    return moved;
  }

  /** Does all remaining steps. Also moves new keys, because the source cannot give away a slot that has keys. */
  async finish(): Promise<void> {
    for (let left = 100; ; left -= 1) {
      await this.moveKeys();
      try {
        return await this.#end();
      } catch (error) {
        if (left === 0) throw error;
      }
    }
  }

  /**
   * Makes the target the slot's owner on all masters. The target is updated first. Otherwise the source could redirect
   * commands to a target that does not know yet that it owns the slot.
   */
  async #end(): Promise<void> {
    const [target, source] = [this.target.node, this.source.node];
    for (const node of new Set([target, source, ...this.masters]))
      await node.command('CLUSTER', 'SETSLOT', this.slot, 'NODE', this.target.id);
  }
}
