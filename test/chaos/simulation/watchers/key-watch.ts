import { COMMAND_TIMEOUT_MS } from '../../../../lib/redis-lock.constants.js';
import { hasRoom, permitsOf } from '../../../../lib/engine/store/permits.js';
import { RESERVATION_MS } from '../../../../lib/stores/scripts/lock-format.js';
import type { HandOffWatch } from './hand-off-watch.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import { overdueBy, States, TOLERANCE_MS, type Holding, type Waiting, type WatchInit } from './watched.js';
import { isCalm, isLinkReliable } from '../world/weather.js';

/** How long a waiting process may sleep, with late timers and slow clocks. */
const LONGEST_REST_MS = 2_000;
/** How long the value of a late command may stay in Redis until the sweeper removes it. */
const LONGEST_REVISIT_MS = 5_000;

/** Checks that no caller waits for a free key, and that no key keeps a value without a holder. */
export class KeyWatch {
  readonly #isReliable: boolean;
  readonly #isCalm: boolean;
  /** Until when the waiting processes may not know of a free place. */
  readonly #excusedUntil = new Map<string, number>();
  /** The values that a key had while no process used it. */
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

  /** The process has quit, and its last command has arrived. Nothing on the server may belong to it. */
  checkGone(key: string, process: SimulatedProcess): void {
    const { server, report } = this.init;
    const value = server.holders(key).find((each) => process.made(each) && !this.handOffs.isHandedOff(key, each));
    if (value !== undefined) report('nothing left', `${process.name} has quit, and ${key} holds ${value}`);
    const place = server.queue(key).find(({ entry }) => entry.endsWith(process.name));
    if (place !== undefined)
      report('nothing left', `${process.name} has quit, and ${place.entry} is in the queue of ${key}`);
  }

  /**
   * While callers wait, a free key is taken within `LONGEST_REST_MS`, whatever was lost. So is a free place beside other
   * holders. A key counts as free if it is reserved for, or granted to, a process that does not use it.
   *
   * It may take longer only while each waiting process is blocked, has no working connection, or has lost the key itself
   * without knowing it yet. After a broken connection, one more command may time out.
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
    const limit = LONGEST_REST_MS + 6 * weather.latency + (this.#isReliable ? 0 : COMMAND_TIMEOUT_MS);
    // One message in three may be lost. A process that missed its message passes the key on when it gives up, and the
    // next process may miss its message too.
    const lost = Math.min(forMs, this.init.now() - server.ledger.messageLostAt(key));
    const unused = this.#countUnused(key, `the way to ${key}`, ready < Infinity) * RESERVATION_MS;
    if (lost > limit + unused || forMs > limit + unused + (weather.lostWakeUps === 0 ? 0 : 2) * RESERVATION_MS)
      this.init.report('liveness', `a caller waits, and ${key} is ${this.#describe(key)} for ${forMs.toFixed(0)} ms`);
  }

  /** How many processes got the key and did not use it while `what` lasted. Each of them costs a reservation. */
  #countUnused(key: string, what: string, lasts: boolean): number {
    const values = (lasts ? this.#unused.get(what) : undefined) ?? new Set();
    for (const value of this.init.server.holders(key)) values.add(value);
    this.#unused.set(what, values);
    return Math.max(1, values.size);
  }

  /** If a process is ready to lead, there is a leader again after the last lease and the time that a free key may take. */
  #checkLed(key: string): void {
    const { weather, waitings, holdings, report } = this.init;
    const what = `the lead under ${key}`;
    const isFree =
      !some(holdings, ({ lock }) => lock.keys.includes(key)) &&
      some(waitings, (waiting) => waiting.key === key && this.#readySince(waiting, key) < Infinity);
    const forMs = this.init.now() - this.#states.since(what, isFree ? 'free' : undefined);
    const unused = this.#countUnused(key, what, isFree) * RESERVATION_MS;
    const limit = Math.max(...weather.ttls) + LONGEST_REST_MS + 6 * weather.latency + unused;
    if (forMs > limit)
      report('liveness', `a process is ready to lead under ${key}, and nobody leads for ${forMs.toFixed(0)} ms`);
  }

  /**
   * Whether no process uses the key, or there is room for the first process in the queue. Without a queue, there has to be
   * room for every caller, because only the processes know which caller is next.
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
    if (!process.isAtRest || !mayKnow) return Infinity;
    return Math.max(begin, process.lastPauseAt, this.init.goodSince(process), server.steadySince);
  }

  /**
   * Without faults, a message lets the next process take a free key at once. There is one exception: a process that is
   * woken to share the key may want it alone by then. Its place stays reserved for a moment, and no process is woken when
   * the reservation ends.
   */
  #checkCalm(key: string): void {
    const { server, weather, waitings, now, report } = this.init;
    const given = server.holders(key).filter((value) => !server.isUsed(value));
    // While there is room, callers that share the key come and go.
    const first = [...waitings].find((waiting) => waiting.key === key);
    const waits = given.length === 0 && this.#isFree(key) && first !== undefined;
    const forMs = Math.min(
      this.init.now() - this.#states.since(key, waits ? 'free' : given[0]),
      waits ? now() - first.begin : Infinity,
    );
    // Callers that want several keys ask one after the other, and each of them may find another key taken.
    const severals = [...waitings].filter((waiting) => waiting.key === undefined).length;
    if (forMs <= (6 + 2 * severals) * weather.latency + 4 * TOLERANCE_MS) return;
    if (given.some((value) => permitsOf(value) !== 1 && value.includes('inbox:')))
      this.#excusedUntil.set(key, now() + LONGEST_REST_MS);
    else if (now() > Math.max(this.#excusedUntil.get(key) ?? 0, this.handOffs.freedSilentlyAt(key) + LONGEST_REST_MS))
      report(
        'liveness',
        `a caller waits on a calm day, and ${key} is ${this.#describe(key)} for ${forMs.toFixed(0)} ms`,
      );
  }

  /**
   * A process without a holder does not keep the key once its connection works. Only for gentle worlds, because other
   * callers may leave their lock until its lease ends.
   */
  #checkOrphan(key: string, clearSince: number): void {
    const { server, weather, now, report } = this.init;
    const orphan = server.holders(key).find((value) => server.isUsed(value) && !this.#hasCaller(key, value));
    const since = this.#states.since(orphanOf(key), orphan);
    const forMs = now() - (this.#isReliable ? since : Math.max(since, clearSince));
    const rough = 3 * COMMAND_TIMEOUT_MS + (weather.lateDelivery === 0 ? 0 : LONGEST_REVISIT_MS);
    // A caller that continues a lock sends one more command, and its process may wait for another answer.
    const ways = orphan !== undefined && server.ledger.isSuccessor(orphan) ? 6 : 4;
    const limit = this.#isReliable ? ways * weather.latency + TOLERANCE_MS : rough;
    if (forMs > limit) report('nothing left', `${key} holds ${orphan} for ${forMs.toFixed(0)} ms without a caller`);
  }

  /** Whether a caller has the lock with this value, or some of the keys that it wants. */
  #hasCaller(key: string, value: string): boolean {
    const { server, waitings, holdings } = this.init;
    if (this.handOffs.isHandedOff(key, value)) return true;
    // A caller that wants several keys takes them one by one.
    if (some(waitings, (waiting) => waiting.key === undefined && waiting.process.made(value))) return true;
    const isIts = ({ lock, process }: Holding): boolean =>
      lock.keys.includes(key) &&
      process.made(value) &&
      (permitsOf(value) === 1 || server.ledger.blockOf(key, lock.fencingToken)?.value === value);
    return some(holdings, isIts);
  }

  /** A process leaves the queue if none of its callers wait. */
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
