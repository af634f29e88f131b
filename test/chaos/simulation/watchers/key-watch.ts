import { COMMAND_TIMEOUT_MS } from '../../../../lib/api/constants.js';
import { hasRoom, permitsOf } from '../../../../lib/locks/engine/store/permits.js';
import { RESERVATION_MS } from '../../../../lib/locks/stores/scripts/lock-format.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import { isCalm, isLinkReliable } from '../world/weather.js';
import type { HandOffWatch } from './hand-off-watch.js';
import { overdueBy, States, TOLERANCE_MS, type Holding, type Waiting, type WatchInit } from './watched.js';

/** How long a waiting process may sleep between attempts, including a margin for late timers and slow clocks. */
const MAX_SLEEP_MS = 2_000;
/** How long the value of a late command may stay in Redis until the sweeper removes it. */
const LONGEST_SWEEP_MS = 5_000;

/** Checks that no caller waits for a free key, and that no key keeps a value without a holder. */
export class KeyWatch {
  /** The unreleased locks with several keys. If one key is lost, the others stay held until the caller releases them. */
  readonly withSeveralKeys = new Set<Holding>();
  readonly #isReliable: boolean;
  readonly #isCalm: boolean;
  /** By key, the time until which waiting processes may not know of a free permit. */
  readonly #excusedUntil = new Map<string, number>();
  /** For each period in which callers wait for a key, the values that the key had: unused reservations and grants. */
  readonly #unused = new Map<string, Set<string>>();
  readonly #states: States;

  constructor(
    private readonly init: WatchInit,
    private readonly handOffs: HandOffWatch,
  ) {
    this.#states = new States(init.now);
    this.#isReliable = isLinkReliable(init.weather);
    this.#isCalm = isCalm(init.weather);
  }

  onGranted(keys: readonly string[]): void {
    for (const key of keys) this.#states.since(orphanOf(key), undefined);
  }

  /** `clearSince`: when the storm ended. */
  judge(key: string, clearSince: number): void {
    this.#checkFree(key);
    if (this.init.weather.leaders !== undefined) this.#checkLed(key);
    if (this.init.weather.isGentle) this.#checkOrphan(key, clearSince);
    if (!this.#isCalm) return;
    this.#checkCalm(key);
    this.#checkQueue(key);
  }

  /** Checks that a process that has quit has left no lock value and no queue entry on the server. */
  checkGone(key: string, process: SimulatedProcess): void {
    const { server, report } = this.init;
    const value = server.holders(key).find((each) => process.made(each) && !this.handOffs.isHandedOff(key, each));
    if (value !== undefined) report('nothing left', `${process.name} has quit, and ${key} holds ${value}`);
    const place = server.queue(key).find(({ entry }) => entry.endsWith(process.name));
    if (place !== undefined)
      report('nothing left', `${process.name} has quit, and ${place.entry} is in the queue of ${key}`);
  }

  /**
   * Checks that a waiting caller acquires a free key or permit within `MAX_SLEEP_MS`, even if messages were lost. A key
   * counts as free if it is reserved for, or granted to, a process that does not use it.
   *
   * The time only counts while some waiting process is able to acquire: it is not blocked, has a working connection,
   * and does not wrongly believe that it holds the key. After a broken connection, one more command may time out.
   */
  #checkFree(key: string): void {
    const { server, weather, waitings } = this.init;
    const callers = this.#isFree(key) ? [...waitings].filter((waiting) => waiting.key === key) : [];
    const readySince = (some: readonly Waiting[]): number =>
      some.reduce((least, waiting) => Math.min(least, this.#readySince(waiting, key)), Infinity);
    const readyWithLimit = readySince(callers.filter(({ limit }) => limit < Infinity));
    const ready = readySince(callers);
    const free = this.#states.since(`the way to ${key}`, ready === Infinity ? undefined : 'free');
    const forMs = overdueBy(this.init.now(), free, { ready, readyWithLimit, weather });
    const limit = MAX_SLEEP_MS + 6 * weather.latency + (this.#isReliable ? 0 : COMMAND_TIMEOUT_MS);
    // Up to one wake-up in three is lost. A process that missed its wake-up passes the key on when it stops waiting,
    // and the next process may miss its wake-up too. So if wake-ups get lost, allow time for two more reservations.
    const lost = Math.min(forMs, this.init.now() - server.ledger.messageLostAt(key));
    const unused = this.#countUnused(key, `the way to ${key}`, ready < Infinity) * RESERVATION_MS;
    if (lost > limit + unused || forMs > limit + unused + (weather.lostWakeUps === 0 ? 0 : 2) * RESERVATION_MS)
      this.init.report('liveness', `a caller waits, and ${key} is ${this.#describe(key)} for ${forMs.toFixed(0)} ms`);
  }

  /** Counts the key's unused reservations and grants in the waiting period `what`. Each delays the next process. */
  #countUnused(key: string, what: string, lasts: boolean): number {
    const values = (lasts ? this.#unused.get(what) : undefined) ?? new Set();
    for (const value of this.init.server.holders(key)) values.add(value);
    this.#unused.set(what, values);
    return Math.max(1, values.size);
  }

  /** Checks that a ready candidate becomes the leader within one lease, plus the time allowed to acquire a free key. */
  #checkLed(key: string): void {
    const { weather, waitings, holdings, report } = this.init;
    const what = `the lead under ${key}`;
    const isFree =
      !some(holdings, ({ lock }) => lock.keys.includes(key)) &&
      some(waitings, (waiting) => waiting.key === key && this.#readySince(waiting, key) < Infinity);
    const forMs = this.init.now() - this.#states.since(what, isFree ? 'free' : undefined);
    const unused = this.#countUnused(key, what, isFree) * RESERVATION_MS;
    const limit = Math.max(...weather.ttls) + MAX_SLEEP_MS + 6 * weather.latency + unused;
    if (forMs > limit)
      report('liveness', `a process is ready to lead under ${key}, and nobody leads for ${forMs.toFixed(0)} ms`);
  }

  /**
   * Whether the key is unused, or has a free permit for the first process in the server's queue. If that queue is
   * empty, only the processes know which caller is next, so the permit has to suit every waiting caller.
   */
  #isFree(key: string): boolean {
    const { server, waitings } = this.init;
    const holders = server.holders(key);
    if (!holders.some((value) => server.isUsed(value) || this.handOffs.isHandedOff(key, value))) return true;
    const others = holders.map(permitsOf);
    const [first] = server.queue(key);
    if (first !== undefined) return hasRoom(others, first.permits);
    return !some(waitings, (waiting) => mayWant(waiting, key) && !hasRoom(others, waiting.permits ?? 1));
  }

  #describe(key: string): string {
    return this.init.server.holder(key) ?? 'free';
  }

  #readySince({ process, begin }: Waiting, key: string): number {
    const { server, now } = this.init;
    const mayKnow = !server.ledger.isUnawareOfLoss(key, process, now());
    if (!process.isCaughtUp || !mayKnow) return Infinity;
    return Math.max(begin, process.lastPauseAt, this.init.healthySince(process), server.steadySince);
  }

  /**
   * Checks that, without faults, the next process acquires a free key at once. There is one exception: a process that
   * was woken to share the key may want it exclusively by then. Its permit stays reserved for a moment, and no process
   * is woken when that reservation expires.
   */
  #checkCalm(key: string): void {
    const { server, weather, waitings, now, report } = this.init;
    const given = server.holders(key).filter((value) => !server.isUsed(value));
    // Permits can stay free while shared holders come and go, so cap the key's free time at the oldest caller's wait.
    const first = [...waitings].find((waiting) => waiting.key === key);
    const waits = given.length === 0 && this.#isFree(key) && first !== undefined;
    const forMs = Math.min(
      this.init.now() - this.#states.since(key, waits ? 'free' : given[0]),
      waits ? now() - first.begin : Infinity,
    );
    // Callers that want several keys take turns, and each may fail on another key. So allow a round trip per caller.
    const severals = [...waitings].filter((waiting) => waiting.key === undefined).length;
    if (forMs <= (6 + 2 * severals) * weather.latency + 4 * TOLERANCE_MS) return;
    if (given.some((value) => permitsOf(value) !== 1 && value.includes('inbox:')))
      this.#excusedUntil.set(key, now() + MAX_SLEEP_MS);
    else if (now() > Math.max(this.#excusedUntil.get(key) ?? 0, this.handOffs.freedSilentlyAt(key) + MAX_SLEEP_MS))
      report(
        'liveness',
        `a caller waits on a calm day, and ${key} is ${this.#describe(key)} for ${forMs.toFixed(0)} ms`,
      );
  }

  /**
   * Checks that a process with a working connection releases a key that none of its callers holds. Needs `isGentle`,
   * because callers in other worlds may let a lock expire instead of releasing it.
   */
  #checkOrphan(key: string, clearSince: number): void {
    const { server, weather, now, report } = this.init;
    const orphan = server.holders(key).find((value) => server.isUsed(value) && !this.#hasCaller(key, value));
    const since = this.#states.since(orphanOf(key), orphan);
    const forMs = now() - (this.#isReliable ? since : Math.max(since, clearSince));
    const rough = 3 * COMMAND_TIMEOUT_MS + (weather.lateDelivery === 0 ? 0 : LONGEST_SWEEP_MS);
    // A caller with a ticket sends one more command, so allow its process another round trip.
    const trips = orphan !== undefined && server.ledger.isSuccessor(orphan) ? 6 : 4;
    const limit = this.#isReliable ? trips * weather.latency + TOLERANCE_MS : rough;
    if (forMs > limit) report('nothing left', `${key} holds ${orphan} for ${forMs.toFixed(0)} ms without a caller`);
  }

  /** Whether the value belongs to a holder, a ticket, or a caller that is partway through acquiring several keys. */
  #hasCaller(key: string, value: string): boolean {
    const { server, waitings, holdings } = this.init;
    if (this.handOffs.isHandedOff(key, value)) return true;
    // A caller that wants several keys takes them one by one.
    if (some(waitings, (waiting) => waiting.key === undefined && waiting.process.made(value))) return true;
    const isIts = ({ lock, process }: Holding): boolean =>
      lock.keys.includes(key) &&
      process.made(value) &&
      (permitsOf(value) === 1 || server.ledger.blockOf(key, lock.fencingToken)?.value === value);
    return some(holdings, isIts) || some(this.withSeveralKeys, (each) => !each.process.isDead && isIts(each));
  }

  /** Checks that a process leaves the queue once none of its callers is waiting. */
  #checkQueue(key: string): void {
    const { server, weather, waitings, report } = this.init;
    const inbox = server.queue(key)[0]?.entry;
    const isWanted =
      inbox !== undefined &&
      some(waitings, ({ process, what }) => what.startsWith('acquire') && inbox.endsWith(process.name));
    const forMs = this.init.now() - this.#states.since(`the queue of ${key}`, isWanted ? undefined : inbox);
    if (forMs > 4 * weather.latency + TOLERANCE_MS)
      report('nothing left', `${inbox} is in the queue of ${key} for ${forMs.toFixed(0)} ms without a caller`);
  }
}

function orphanOf(key: string): string {
  return `the value of ${key}`;
}

/** Whether the caller may wait for this key. A caller that wants several keys waits for one of them. */
function mayWant({ key, what }: Waiting, wanted: string): boolean {
  return key === wanted || (key === undefined && what.startsWith('acquire'));
}

function some<T>(items: Iterable<T>, isIt: (item: T) => boolean): boolean {
  for (const item of items) if (isIt(item)) return true;
  return false;
}
