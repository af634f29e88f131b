import { LockNotAcquiredError } from '../../../../lib/api/errors/lock-not-acquired.error.js';
import type { HeldLock } from '../../../../lib/locks/engine/holder/held-lock.js';
import type { LockHandle } from '../../../../lib/locks/engine/holder/lock-handle.js';
import type { LockStore } from '../../../../lib/locks/engine/store/lock-store.interface.js';
import type { SimulatedTransaction } from '../callers/simulated-transaction.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import type { Log } from '../trace.js';
import { TOLERANCE_MS, type Invariant } from './watched.js';

/** How long a call has to wait before its process may send a report. */
const STALL_MS = 1_000;
/** How long a circle may last. */
const CIRCLE_MS = 2_000;
/** On a slow link, a circle may instead last for `STALL_MS` plus this many round trips. */
const ROUND_TRIPS = 8;
/** A working process repeats its report well within this time. */
const OUTDATED_MS = 500;

export interface DeadlockWatchInit {
  readonly now: () => number;
  /** The highest normal one-way latency, in ms. */
  readonly latency: number;
  /** The time since which the servers have answered every command of the process in time. */
  readonly healthySince: (process: SimulatedProcess) => number;
  readonly report: (invariant: Invariant, what: string) => void;
  readonly log: Log | undefined;
}

/** An open transaction. */
interface Member {
  readonly name: string;
  readonly process: SimulatedProcess;
  /** The locks under which it has run a query, and that it does not know to be lost. */
  readonly kept: Set<HeldLock>;
  /** When it last made progress, or a transaction did whose circles overlap with its own. */
  changedAt: number;
}

/** A call that waits for keys. */
interface Wait {
  readonly member: Member;
  readonly keys: readonly string[];
  /** On the process's clock. */
  readonly since: number;
  /** Each circle that the call has been in, by its waits' IDs. */
  readonly circles: Map<string, Circle>;
  readonly id: number;
  /** When the call was refused as a victim. */
  refusedAt?: number;
}

/** Calls of different transactions. Each call waits for a key that the next one's transaction keeps. */
type Circle = readonly Wait[];

/** Finds the real circles from what the callers do and see, and checks the engine's victims and reports against them. */
export class DeadlockWatch {
  victims = 0;
  readonly #members = new Map<SimulatedTransaction, Member>();
  readonly #waits = new Set<Wait>();
  /** When each report was last sent, by its process ID and text. */
  readonly #sentAt = new Map<string, number>();
  /** When each process last got a report whose sender had stopped repeating it. */
  readonly #misledAt = new Map<SimulatedProcess, number>();
  #circles: readonly Circle[] = [];
  #count = 0;

  constructor(private readonly init: DeadlockWatchInit) {}

  onBegin(transaction: SimulatedTransaction, process: SimulatedProcess): void {
    this.#members.set(transaction, { name: transaction.name, process, kept: new Set(), changedAt: -Infinity });
    transaction.onEnd(() => this.#members.delete(transaction));
  }

  async acquire(
    transaction: SimulatedTransaction,
    keys: readonly string[],
    waitMs: number,
    acquire: () => Promise<LockHandle>,
  ): Promise<LockHandle> {
    const member = this.#members.get(transaction) as Member;
    const { clock } = member.process;
    const id = (this.#count += 1);
    const wait: Wait = { member, keys, since: clock.now(), circles: new Map(), id };
    this.init.log?.(member.name, `waits ${waitMs} for ${keys.join()}`);
    this.#waits.add(wait);
    this.#onChange(member);

    try {
      return await acquire();
    } catch (error) {
      this.init.log?.(member.name, `is rejected: ${String(error)}`);
      // The engine rounds to whole milliseconds.
      const isEarly = clock.now() - wait.since < waitMs - 1;
      if (error instanceof LockNotAcquiredError && isEarly) this.#checkVictim(wait);
      throw error;
    } finally {
      this.#waits.delete(wait);
      this.#onChange(member);
    }
  }

  onQueryUnder(transaction: SimulatedTransaction, lock: LockHandle): void {
    const member = this.#members.get(transaction) as Member;
    this.init.log?.(member.name, `keeps ${lock.keys.join()}`);
    for (const part of lock.locks) {
      member.kept.add(part);
      part.signal.addEventListener('abort', () => {
        // A shutdown only interrupts the holder, which still has the key.
        if (part.signal.reason.reason !== 'shutdown') member.kept.delete(part);
        this.#onChange(member);
      });
    }
    this.#onChange(member);
  }

  onProgress(transaction: SimulatedTransaction): void {
    this.#onChange(this.#members.get(transaction) as Member);
  }

  /** Checks each report that the engine passes to its store. An empty report withdraws the last one. */
  watchReports(process: SimulatedProcess, store: LockStore): void {
    const exchange = store.exchangeReports.bind(store);
    let last = '';
    store.exchangeReports = (processId, text) => {
      const isStalled = ({ member, since }: Wait): boolean =>
        member.process === process && process.clock.now() - since >= STALL_MS - TOLERANCE_MS;
      const isWithdrawal = text === '' && last !== '';
      last = text;
      if (!isWithdrawal && !this.#waits.values().some(isStalled))
        this.init.report('no command', `${process.name} exchanges reports, but none of its calls has waited for long`);

      this.#sentAt.set(`${processId} ${text}`, this.init.now());
      return exchange(processId, text).then((others) => {
        const now = this.init.now();
        const isOutdated = (report: readonly string[]): boolean =>
          now - (this.#sentAt.get(report.join(' ')) ?? now) > OUTDATED_MS;
        if (others.entries().some(isOutdated)) this.#misledAt.set(process, now);
        return others;
      });
    };
  }

  judge(): void {
    const { now, latency, report } = this.init;
    for (const wait of this.#waits) {
      if (!wait.member.process.isDead) continue;

      this.#waits.delete(wait);
      this.#onChange(wait.member);
    }

    const limit = Math.max(CIRCLE_MS, STALL_MS + ROUND_TRIPS * 2 * latency);
    for (const circle of this.#circles) {
      const lasted = now() - this.#undisturbedSince(circle);
      if (lasted > limit) report('no deadlock', `${describe(circle)} has lasted for ${lasted.toFixed(0)} ms`);
    }
  }

  /** Overlapping circles lose one victim at a time, so each of their processes counts. */
  #undisturbedSince(circle: Circle): number {
    const processes = new Set([...this.#groupOf((circle[0] as Wait).member)].map(({ process }) => process));
    return Math.max(
      ...circle.map(({ member }) => member.changedAt),
      ...[...processes].map(({ lastPauseAt }) => lastPauseAt),
      // An outdated report may seem to overlap with the circle, and its sender will not confirm that.
      ...[...processes].map((process) => (this.#misledAt.get(process) ?? -Infinity) - STALL_MS),
      // A circle within one process needs no connection.
      ...(processes.size > 1 ? [...processes].map(this.init.healthySince) : []),
    );
  }

  /**
   * A victim needs a circle that no earlier victim has broken. Victims of the same instant get their errors in any
   * order, so one that has a circle without this call may have come later.
   */
  #checkVictim(wait: Wait): void {
    const circles = [...wait.circles.values()];
    const what = `${wait.member.name} is refused ${wait.keys.join()} early`;
    const hasOwnCircle = (other: Wait): boolean => other.circles.values().some((circle) => !circle.includes(wait));
    const cameEarlier = (other: Wait): boolean =>
      other.refusedAt !== undefined && (other.refusedAt < this.init.now() || !hasOwnCircle(other));

    if (circles.length === 0) this.init.report('no false victim', `${what}, but was in no circle`);
    else if (circles.every((circle) => circle.some(cameEarlier)))
      this.init.report('no false victim', `${what}, but ${circles.map(describe).join(' and ')} already had a victim`);

    wait.refusedAt = this.init.now();
    this.victims += 1;
  }

  #onChange(member: Member): void {
    const before = this.#groupOf(member);
    this.#circles = [...this.#waits].flatMap((wait) => this.#circlesFrom([wait]));
    for (const circle of this.#circles) circle[0]?.circles.set(circle.map(({ id }) => id).join(), circle);
    for (const each of before.union(this.#groupOf(member))) each.changedAt = this.init.now();
  }

  /** The circles that begin with `path`. So each circle is found once for each of its calls. */
  #circlesFrom(path: Circle): Circle[] {
    const last = path.at(-1) as Wait;
    const awaited = [...this.#waits].filter(({ member }) =>
      last.keys.some((key) => keeps(member, key) && !keeps(last.member, key)),
    );
    return awaited.flatMap((next) => {
      if (next === path[0]) return [path];
      return path.some(({ member }) => member === next.member) ? [] : this.#circlesFrom([...path, next]);
    });
  }

  /** The transaction, and all others in its circles or in circles that overlap with those. */
  #groupOf(first: Member): Set<Member> {
    const group = new Set([first]);
    for (const member of group) {
      const circles = this.#circles.filter(([wait]) => wait?.member === member);
      for (const wait of circles.flat()) group.add(wait.member);
    }
    return group;
  }
}

function keeps({ kept }: Member, key: string): boolean {
  return kept.values().some((lock) => lock.key === key);
}

function describe(circle: Circle): string {
  return `the circle of ${circle.map(({ member, keys }) => `${member.name} (wants ${keys.join()})`).join(', ')}`;
}
