import { TRIAL_RENEWAL } from '../../../../lib/locks/stores/quorum/quarantine.js';
import { keysOf, markerOf } from '../../../../lib/locks/stores/redis/redis-keys.js';
import { NO_NODE_ID } from '../../../../lib/locks/stores/scripts/quorum.lua.js';
import { encodeRenew, RENEW } from '../../../../lib/locks/stores/scripts/renew.script.js';
import { SPACE } from '../redis/simulated-redis.js';
import type { Participant } from '../world/base-world.js';
import type { NodeFaultsInit } from './node-faults.js';
import type { QuorumWatcher } from './quorum-watcher.js';
import type { SimulatedNode } from './simulated-node.js';

const MARKER = markerOf(SPACE);
const CHECK_EVERY_MS = 1_000;
const LONGEST_RESTART_MS = 8_000;
/**
 * How long a second server may be down during a restart. Its outage begins before the emptied server gets its node ID,
 * and has to end within the shortest quarantine.
 */
const LONGEST_OUTAGE_MS = 18_000;
/** The share of restarts in which a second server is down, but keeps its data. */
const OUTAGES = 0.5;

export interface RollingRestartInit extends NodeFaultsInit {
  readonly watcher: QuorumWatcher;
  /** The longest lease of any caller, in ms. */
  readonly longestLease: number;
}

/** An operator who follows the manual: restarts the servers empty, one by one, and waits for each quarantine. */
export class RollingRestart implements Participant {
  isOver = false;

  constructor(private readonly init: RollingRestartInit) {}

  async live(): Promise<void> {
    const { nodes, time, until, random } = this.init;
    await this.#sleep(random() * 20_000);

    for (let turn = 0; time.now() < until; turn += 1) {
      const node = nodes[turn % nodes.length] as SimulatedNode;
      await this.#restart(node);
      await this.#waitForQuarantine(node);
      if (random() < 0.3) await this.#sleep(random() * 30_000);
    }
    this.isOver = true;
  }

  async #restart(node: SimulatedNode): Promise<void> {
    const { nodes, keys, random, log } = this.init;
    log?.(node.name, 'restarts empty');
    node.lose(keys, Infinity);
    await this.#stopFor(node, random() * LONGEST_RESTART_MS);

    if (random() < OUTAGES) {
      const others = nodes.filter((other) => other !== node);
      const other = others[Math.floor(random() * others.length)] as SimulatedNode;
      await this.#stopFor(other, random() * LONGEST_OUTAGE_MS);
    }
  }

  async #stopFor(node: SimulatedNode, ms: number): Promise<void> {
    const { nodes, apps, log } = this.init;
    log?.(node.name, 'goes down');
    node.stop();
    for (const { links } of apps) links[nodes.indexOf(node)]?.cutAll();

    await this.#sleep(ms);
    log?.(node.name, 'is up again');
    node.start();
  }

  /** Polls like `check --quorum`. Stops with the storm, after which there may be no process to start a quarantine. */
  async #waitForQuarantine(node: SimulatedNode): Promise<void> {
    const { time, until, log, watcher, longestLease } = this.init;
    const args = encodeRenew(TRIAL_RENEWAL.value, TRIAL_RENEWAL.ttl, false);
    const trial = { script: RENEW, keys: keysOf(SPACE, 'check', RENEW.keys, MARKER), args };

    while (time.now() < until) {
      const reply = Number(node.run(trial));
      if (reply > NO_NODE_ID) {
        log?.(node.name, 'has ended its quarantine');
        return node.endQuarantine();
      }

      const leftMs = NO_NODE_ID - reply;
      if (leftMs > longestLease) watcher.report('liveness', `${node.name} is in quarantine for another ${leftMs} ms`);
      await this.#sleep(CHECK_EVERY_MS);
    }
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.init.time.setTimer(ms, resolve));
  }
}
