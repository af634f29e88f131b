import type { LockLostError, LockLostReason } from '../../../../lib/api/errors/lock-lost.error.js';
import { RESERVED } from '../../../../lib/locks/stores/scripts/lock-format.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import { name, BaseWatcher, type BaseWatcherInit } from '../watchers/base-watcher.js';
import { overdueBy, States, TOLERANCE_MS, type Call, type Holding, type Waiting } from '../watchers/watched.js';
import type { App } from '../world/base-world.js';
import { isLinkReliable } from '../world/weather.js';
import { QuorumRefusalWatch } from './quorum-refusal-watch.js';
import { isMild, isQuiet, type QuorumWeather } from './quorum-weather.js';
import type { SimulatedNode } from './simulated-node.js';

/** How long a key with waiters may stay free: a waiter's longest sleep, plus a reservation, plus a failed attempt. */
const FREE_MS = 3_000;
/** How long a wanted key may stay free if no message is lost: a few split votes, each with its backoff. */
const MILD_FREE_MS = 700;
/** The extra time allowed if connections fail: the timeouts of one command and of its cleanup. */
const FAULT_MARGIN_MS = 2_000;
/** How long a value without a holder may stay on a server. */
const ORPHAN_MS = 8_000;

/** The share by which a `minHold` may end early, because process and server clocks run at different speeds. */
const CLOCK_ERROR = 0.01;

/** The reasons for a loss that a server's reply can cause. */
const SERVER_REASONS = new Set<LockLostReason>(['expired', 'stolen', 'forced']);

export interface QuorumWatcherInit extends BaseWatcherInit {
  readonly weather: QuorumWeather;
  readonly nodes: readonly SimulatedNode[];
  readonly apps: readonly App[];
}

/** Compares the servers' data with what callers believe. Data loss only hits a minority, so it must break no lock. */
export class QuorumWatcher extends BaseWatcher {
  readonly #init: QuorumWatcherInit;
  readonly #isReliable: boolean;
  readonly #orphanMs: number;
  readonly #lastToken = new Map<string, number>();
  /** Values that a majority of the servers had at some time. */
  readonly #wereHeld = new Set<string>();
  readonly #states: States;
  readonly #refusals: QuorumRefusalWatch;
  /** For each holder, when the first server granted its lease. */
  readonly #since = new WeakMap<Holding, number>();
  /** Each holder's last known deadline. It is saved here because a loss overwrites `lock.expiresAt`. */
  readonly #deadlines = new WeakMap<Holding, number>();
  /** By key, the last holder whose release has confirmed its `minHold`. */
  readonly #kept = new Map<string, Holding>();
  /** Each `forceRelease()` call, and when it ended. A call that got no reply may take effect at any later time. */
  readonly #forced: { readonly key: string; until: number }[] = [];

  constructor(init: QuorumWatcherInit) {
    super(init);
    this.#init = init;
    this.#states = new States(init.now);
    this.#isReliable = isLinkReliable(init.weather);
    this.#orphanMs = isQuiet(init.weather) ? 4 * init.weather.latency + TOLERANCE_MS : ORPHAN_MS;
    this.#refusals = new QuorumRefusalWatch({
      ...init,
      holdings: this.holdings,
      waitings: this.waitings,
      report: (invariant, what) => this.report(invariant, what),
    });
  }

  override startWait(call: Call): Waiting {
    const waiting = super.startWait(call);
    this.#refusals.observe(waiting);
    return waiting;
  }

  onRejected(waiting: Waiting, error: unknown): void {
    this.#refusals.onRefused(waiting, error);
  }

  /** Call this after a successful release. No caller may then get the key until this holder's `minHold` is over. */
  expectKept(holding: Holding): void {
    if (holding.terms.minHold > 0) this.#kept.set(holding.lock.key, holding);
  }

  override judge(): void {
    super.judge();
    this.#refusals.judge();
  }

  /** Acquiring needs any majority. Releasing or extending needs the lock's own servers, so all must be healthy. */
  protected override healthySince(process: SimulatedProcess, what: string): number {
    if (what.startsWith('acquire')) return this.#init.healthySince(process);
    const { apps, nodes } = this.#init;
    const links = apps.find((each) => each.process === process)?.links ?? [];
    return Math.max(...links.map((link, index) => Math.max(link.healthySince, nodes[index]?.healthySince ?? 0)));
  }

  protected checkToken(holding: Holding): void {
    const { process, lock, grantedAt } = holding;
    const { fencingToken } = lock;
    if (this.#isTakenAway(holding)) return;
    for (const key of lock.keys) {
      const last = this.#lastToken.get(key) ?? 0;
      if (fencingToken <= last)
        this.report(
          'fencing',
          `${process.name} got the token ${fencingToken} for ${key} after ${last} at ${grantedAt}`,
        );
      this.#lastToken.set(key, Math.max(last, fencingToken));
    }
  }

  override onForceRelease(key: string): () => void {
    const call = { key, until: Infinity };
    this.#forced.push(call);
    return () => void (call.until = this.#init.now());
  }

  /** Checks that a lease only ends early if it was force-released, or if the servers' clocks step forward. */
  protected override onLost(holding: Holding, { reason, message }: LockLostError): void {
    const { now, weather } = this.#init;
    const left = (this.#deadlines.get(holding) ?? 0) - now();
    // The holder's own deadline is rounded, so it may seem to come a moment early.
    const isOwnDeadline = reason === 'expired' && left <= TOLERANCE_MS;
    if (!SERVER_REASONS.has(reason) || isOwnDeadline || left <= 0 || weather.everyStep !== undefined) return;
    if (!this.#isTakenAway(holding))
      this.report('no false loss', `${name(holding)} was lost ${left.toFixed(1)} ms before its time: "${message}"`);
  }

  /** Checks that a majority has the lease as long as its holder believes, counting servers that lost it in a wipe. */
  protected checkTruth(holding: Holding, key: string): boolean {
    if (this.#isTakenAway(holding)) return false;
    const { process, lock } = holding;
    const { nodes, now } = this.#init;
    const ends = nodes.map((node) => node.claim(key, process.engineName ?? ' ')).sort((one, other) => other - one);
    const end = ends[Math.floor(nodes.length / 2)] as number;
    const claimed = now() + (lock.expiresAt - process.clock.epoch()) / process.rate;
    this.#deadlines.set(holding, claimed);
    if (claimed > end)
      this.report(
        'notified in time',
        `${name(holding)} believes in its lease of ${key} for ${(claimed - Math.max(end, now())).toFixed(1)} ms too long`,
      );
    return true;
  }

  protected override onGranted(holding: Holding): void {
    const { nodes } = this.#init;
    const { lock, process } = holding;
    const firsts = lock.keys.flatMap((key) => {
      const values = nodes.map((node) => node.holder(key) ?? '').filter((value) => isOf(process, value));
      // Take the newest value, because some servers may still have an older one from the same process.
      const value = values.sort((one, other) => numberOf(other) - numberOf(one))[0];
      // If no server has a value, the key was force-released before the caller learned of its grant.
      return value === undefined ? -Infinity : nodes.map((node) => node.grantedAt(key, value));
    });
    this.#since.set(holding, Math.min(...firsts));
    for (const key of lock.keys) this.#checkKept(holding, key);
  }

  #checkKept(holding: Holding, key: string): void {
    const earlier = this.#kept.get(key);
    if (earlier === undefined) return;

    const early = earlier.grantedAt + earlier.terms.minHold * (1 - CLOCK_ERROR) - holding.grantedAt;
    if (early > TOLERANCE_MS)
      this.report(
        'kept',
        `${name(holding)} gets ${key} ${early.toFixed(0)} ms before the minHold of ${name(earlier)} ends`,
      );
  }

  #isTakenAway(holding: Holding): boolean {
    const since = this.#since.get(holding) ?? Infinity;
    return this.#forced.some(({ key, until }) => holding.lock.keys.includes(key) && until >= since);
  }

  protected judgeKey(key: string): void {
    this.#checkFree(key);
    if (this.#init.weather.isGentle) for (const node of this.#init.nodes) this.#checkOrphan(key, node);
  }

  /** Checks that a waiting caller soon acquires a free key, even if messages were lost. */
  #checkFree(key: string): void {
    const { nodes, now, weather, healthySince } = this.#init;
    const readySince = (least: number, { begin, process }: Waiting): number =>
      Math.min(least, Math.max(begin, process.lastPauseAt, healthySince(process)));
    const callers = [...this.waitings].filter((caller) => caller.key === key && caller.process.isCaughtUp);
    const ready = callers.reduce(readySince, Infinity);
    const readyWithLimit = callers.filter(({ limit }) => limit < Infinity).reduce(readySince, Infinity);
    const isHeld = [...this.holdings].some(({ lock }) => lock.keys.includes(key));
    const free = nodes.filter((_, index) => this.#isAvailable(key, index)).length;
    const isFree = ready < Infinity && !isHeld && free > nodes.length / 2;
    const since = this.#states.since(`the way to ${key}`, isFree ? 'free' : undefined);
    const forMs = overdueBy(now(), since, { ready, readyWithLimit, weather });
    const ways = 6 * Math.max(weather.latency, weather.slowLatency);
    const limit = (isMild(weather) ? MILD_FREE_MS : FREE_MS) + ways + (this.#isReliable ? 0 : FAULT_MARGIN_MS);
    if (forMs > limit)
      this.report(
        'liveness',
        `a caller waits, and ${key} is available for ${forMs.toFixed(0)} ms: ${this.#holders(key).join()}`,
      );
  }

  /** Whether the key is free on this server, or only has a leftover value that its process is able to release. */
  #isAvailable(key: string, index: number): boolean {
    const { nodes, apps } = this.#init;
    const node = nodes[index] as SimulatedNode;
    if (node.healthySince === Infinity) return false;
    const holder = node.holder(key);
    if (holder === undefined || holder.startsWith(RESERVED)) return true;
    const owner = apps.find(({ process }) => isOf(process, holder));
    // After some failed attempts, a caller that wants several keys keeps the acquired ones while it waits for the rest.
    if (this.#wantsSeveral(owner, key) || this.#mayBeForgotten(owner, key, holder)) return false;
    return owner?.process.isCaughtUp === true && owner.links[index]?.healthySince !== Infinity;
  }

  /**
   * Whether the value may belong to a lock that its caller leaves to expire, which happens if the weather is not
   * `isGentle`. Such a value was once on a majority of the servers, but after data loss only a minority may have it.
   */
  #mayBeForgotten(owner: App | undefined, key: string, holder: string): boolean {
    const { nodes, weather } = this.#init;
    if (weather.isGentle || owner === undefined) return false;
    const held = nodes.filter((node) => isOf(owner.process, node.holder(key) ?? '')).length;
    if (held > nodes.length / 2) this.#wereHeld.add(holder);
    return this.#wereHeld.has(holder);
  }

  #wantsSeveral(owner: App | undefined, wanted: string): boolean {
    for (const { process, key, what } of this.waitings)
      if (process === owner?.process && key === undefined && what.includes(wanted)) return true;
    return false;
  }

  /** Checks that a process removes its value from each reachable server, once no caller holds or wants the key. */
  #checkOrphan(key: string, node: SimulatedNode): void {
    const { nodes, apps, now } = this.#init;
    const holder = node.holder(key);
    const owner = holder === undefined ? undefined : apps.find(({ process }) => isOf(process, holder));
    const isGood =
      owner?.process.isCaughtUp === true &&
      node.isAwake &&
      owner.links[nodes.indexOf(node)]?.healthySince !== Infinity &&
      this.clearSince < Infinity;
    const isUsed = (): boolean =>
      [...this.holdings].some(({ process, lock }) => process === owner?.process && lock.keys.includes(key)) ||
      [...this.waitings].some(
        ({ process, what }) => process === owner?.process && what.startsWith('acquire') && what.includes(key),
      );
    const since = this.#states.since(`${key} on ${node.name}`, isGood && !isUsed() ? holder : undefined);
    if (now() - since > this.#orphanMs)
      this.report(
        'nothing left',
        `${key} holds ${holder} on ${node.name} for ${(now() - since).toFixed(0)} ms without a caller`,
      );
  }

  #holders(key: string): string[] {
    return this.#init.nodes.map((node) => `${node.name} ${node.holder(key) ?? 'nothing'}`);
  }
}

function isOf({ engineName = ' ' }: SimulatedProcess, value: string): boolean {
  return value.startsWith(engineName);
}

/** Reads the sequence number that the quorum store appends to each value. */
function numberOf(value: string): number {
  return Number(value.slice(value.lastIndexOf('\u001f') + 1));
}
