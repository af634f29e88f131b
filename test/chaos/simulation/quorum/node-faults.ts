import { BaseFaults, type BaseFaultsInit } from '../world/base-faults.js';
import type { QuorumWeather } from './quorum-weather.js';
import type { SimulatedNode } from './simulated-node.js';

/** How far a server's time of day may step. */
const LONGEST_STEP_MS = 500;
const LONGEST_FREEZE_MS = 2_500;
const LONGEST_STOP_MS = 1_500;

export interface NodeFaultsInit extends BaseFaultsInit {
  readonly nodes: readonly SimulatedNode[];
}

/** Faults of quorum servers. Any number may be down for a while, but only a minority stops for good or loses data. */
export class NodeFaults extends BaseFaults<NodeFaultsInit> {
  plan(weather: QuorumWeather): void {
    this.#everyNode(weather.everyNodeFreeze, (node) => this.#freeze(node, weather.freezes === 'one'));
    this.#everyNode(weather.everyNodeRestart, (node) => this.#restart(node));
    this.#everyNode(weather.everyNodeLoss, (node) => this.#lose(node));
    this.#everyNode(weather.everyNodeGone, (node) => this.#leave(node));
    this.#everyNode(weather.everyStep, (node) => this.#step(node));
  }

  #everyNode(mean: number | undefined, event: (node: SimulatedNode) => void): void {
    const { nodes, random } = this.init;
    this.every(mean, () => event(nodes[Math.floor(random() * nodes.length)] as SimulatedNode));
  }

  #freeze(node: SimulatedNode, isOne: boolean): void {
    const { nodes, time, until } = this.init;
    if (!node.isAwake || (isOne && nodes.some(({ isAwake }) => !isAwake))) return;
    const ms = isOne ? until - time.now() : this.upTo(LONGEST_FREEZE_MS);
    this.init.log?.(node.name, `freezes for ${ms.toFixed(0)} ms`);
    node.freeze();
    this.init.time.setTimer(ms, () => node.thaw());
  }

  #restart(node: SimulatedNode): void {
    if (node.isAwake) this.#stop(node);
  }

  /** Wipes a server's data. Prefers a server without which some lock would lose its majority. */
  #lose(anyNode: SimulatedNode): void {
    const { log, keys, random } = this.init;
    const node = this.#criticalNode() ?? anyNode;
    if (!node.isAwake || !this.#maySpare(node)) return;
    log?.(node.name, 'loses its data');
    if (random() < 0.7) this.#stop(node);
    node.lose(keys);
  }

  /** Finds a lock that only a bare majority stores, and returns one of those servers. */
  #criticalNode(): SimulatedNode | undefined {
    const { nodes, keys, apps } = this.init;
    const least = Math.floor(nodes.length / 2) + 1;
    for (const key of keys) {
      for (const { process } of apps) {
        const holders = nodes.filter((node) => node.holder(key)?.startsWith(process.engineName ?? ' ') === true);
        if (holders.length === least) return holders.find(({ isAwake }) => isAwake);
      }
    }
    return undefined;
  }

  #leave(node: SimulatedNode): void {
    if (!node.isAwake || !this.#maySpare(node)) return;
    this.init.log?.(node.name, 'leaves for good');
    node.leave();
    this.#hangUp(node);
  }

  #stop(node: SimulatedNode): void {
    const { time, log } = this.init;
    log?.(node.name, 'goes down');
    node.stop();
    this.#hangUp(node);
    time.setTimer(this.upTo(LONGEST_STOP_MS), () => {
      if (node.isGone) return;
      log?.(node.name, 'is up again');
      node.start();
    });
  }

  #hangUp(node: SimulatedNode): void {
    const index = this.init.nodes.indexOf(node);
    for (const { links } of this.init.apps) links[index]?.cutAll();
  }

  #step(node: SimulatedNode): void {
    const ms = this.upTo(2 * LONGEST_STEP_MS) - LONGEST_STEP_MS;
    this.init.log?.(node.name, `its clock steps by ${ms.toFixed(0)} ms`);
    node.step(ms);
  }

  /** Whether a majority of the servers would still have all its data without this one. */
  #maySpare(node: SimulatedNode): boolean {
    const { nodes } = this.init;
    const spared = nodes.filter((each) => each !== node && (each.isGone || each.isInQuarantine)).length;
    return spared + 1 < nodes.length / 2;
  }
}
