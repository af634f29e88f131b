import { COMMAND_TIMEOUT_MS } from '../../../../lib/redis-lock.constants.js';
import type { Life } from './ledger.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import { TOLERANCE_MS, type Holding, type WatchInit } from './watched.js';
import { isLinkReliable, longestWay } from '../world/weather.js';
import { name } from './base-watcher.js';

/** How long the value of a ticket may stay after its time if connections fail. */
const ROUGH_MS = 3 * COMMAND_TIMEOUT_MS;

/** A lock that its holder has handed off. All times are true times. */
interface HandedOff {
  readonly giver: Holding;
  /** The value of the key until a caller continues the lock. */
  readonly life: Life;
  /** When the holder began to hand it off. */
  readonly since: number;
  readonly ttl: number;
  /** The key has to be free after this time. */
  readonly latest: number;
  /** When `minHold` ends at the latest. */
  readonly keptUntil: number;
  /** The terms of the first caller with the ticket, if it came in time. */
  first: Holding['terms'] | undefined;
  firstAt: number;
  /** The processes of all callers with the ticket. */
  readonly triedBy: SimulatedProcess[];
  isContinued: boolean;
  /** The value of the last caller that tried to continue the lock. */
  successor: string | undefined;
}

/** Checks that a lock that was handed off stays taken for its time, and that at most one caller continues it. */
export class HandOffWatch {
  readonly #byTicket = new Map<string, HandedOff>();
  /** Locks that no caller has tried to continue yet. */
  readonly #open = new Set<HandedOff>();
  /** Locks whose key has the value of a caller with the ticket, but that caller has no answer yet. */
  readonly #tried = new Set<HandedOff>();
  readonly #gone = new Set<SimulatedProcess>();
  readonly #freedSilentlyAt = new Map<string, number>();

  constructor(private readonly init: WatchInit) {}

  /** The holder got a ticket that is valid for `ttl` ms. `since`: when it called `handOff()`. */
  onHandedOff(
    holding: Holding,
    { ticket, ttl, since }: { readonly ticket: string; readonly ttl: number; readonly since: number },
  ): void {
    const { server, now, weather } = this.init;
    const { lock, process, terms, grantedAt } = holding;
    const value = server.ledger.blockOf(lock.key, lock.fencingToken)?.value ?? '';
    const life = server.ledger.life(lock.key, value);
    if (life === undefined) return this.init.report('kept', `${name(holding)} hands off a lock that it does not have`);
    // The key stays taken for the longest `minHold` of this holder and of those before.
    const before = lock.isContinued ? this.#byTicket.get(terms.ticket ?? '')?.keptUntil : undefined;
    const keptUntil = Math.max(before ?? 0, grantedAt + terms.minHold / Math.min(1, process.rate));
    const end = Math.max(now() + ttl, keptUntil);
    const handedOff = {
      giver: holding,
      life,
      ...{ since, ttl },
      latest: end + TOLERANCE_MS + (isLinkReliable(weather) ? 4 * weather.latency : ROUGH_MS),
      keptUntil,
      first: undefined,
      firstAt: Infinity,
      triedBy: [],
      isContinued: false,
      successor: undefined,
    };
    this.#byTicket.set(ticket, handedOff);
    this.#open.add(handedOff);
  }

  /** A caller is about to acquire the key with a ticket. */
  onTry(process: SimulatedProcess, key: string, terms: Holding['terms']): void {
    const { now, weather } = this.init;
    const handedOff = this.#byTicket.get(terms.ticket ?? '');
    if (handedOff?.life.key !== key) return;
    handedOff.triedBy.push(process);
    if (handedOff.triedBy.length > 1 || now() + longestWay(weather) + TOLERANCE_MS > untilOf(handedOff)) return;
    handedOff.first = terms;
    handedOff.firstAt = now();
  }

  /** A caller got a lock. */
  onGranted(holding: Holding): void {
    const { lock, terms } = holding;
    const handedOff = this.#byTicket.get(terms.ticket ?? '');
    const isItsKey = handedOff?.life.key === lock.key;
    if (isItsKey && lock.isContinued) this.#checkSuccessor(handedOff, holding);
    else if (lock.isContinued) this.init.report('exclusion', `${name(holding)} continues a lock without its ticket`);
    else if (isItsKey && this.#hadToContinue(handedOff, holding))
      this.init.report('liveness', `${name(holding)} came in time, but does not continue ${name(handedOff.giver)}`);
  }

  /** Whether the holder has handed its lock off, and no caller has tried to continue it yet. */
  hasHandedOff(holding: Holding): boolean {
    for (const { giver } of this.#open) if (giver === holding) return true;
    return false;
  }

  /** Whether the key has the value of a ticket. */
  isHandedOff(key: string, value: string): boolean {
    this.#reopen();
    for (const { life } of this.#open) if (life.key === key && life.value === value) return true;
    return false;
  }

  /** The process has shut down. */
  hasQuit(process: SimulatedProcess): void {
    this.#gone.add(process);
  }

  /**
   * When the key last became free because no caller came with its ticket. No process is woken then if the process of the
   * former holder has ended.
   */
  freedSilentlyAt(key: string): number {
    return this.#freedSilentlyAt.get(key) ?? -Infinity;
  }

  judge(): void {
    const { server, now, report } = this.init;
    this.#reopen();
    for (const handedOff of this.#open) {
      const { life, latest, giver, since } = handedOff;
      const isThere = server.holder(life.key) === life.value;
      if (!isThere) this.#end(handedOff);
      // If the server's clock is set back, the key stays taken for that much longer, because no process has it any more.
      else if (now() > latest + server.ledger.prolongedSince(since))
        report('nothing left', `${life.key} was handed off by ${name(giver)}, and is still taken after its time`);
    }
    for (const handedOff of this.#tried) this.#checkTried(handedOff);
  }

  /** A caller that gives up puts the value of the ticket back. */
  #reopen(): void {
    const { server } = this.init;
    for (const handedOff of this.#byTicket.values()) {
      const { life, isContinued } = handedOff;
      if (!isContinued && server.holder(life.key) === life.value) this.#open.add(handedOff);
    }
  }

  /** The key no longer has the value of the former holder. */
  #end(handedOff: HandedOff): void {
    const { server, now, report } = this.init;
    const { life, giver } = handedOff;
    const until = untilOf(handedOff);
    this.#open.delete(handedOff);
    if (this.#isDisturbed(handedOff)) return;
    handedOff.successor = server.ledger.successorOf(life);
    if (handedOff.successor !== undefined) return void this.#tried.add(handedOff);
    if (this.#gone.has(giver.process)) this.#freedSilentlyAt.set(life.key, now());
    if (now() < until)
      report(
        'kept',
        `${life.key} was handed off by ${name(giver)}, and is free ${(until - now()).toFixed(0)} ms early`,
      );
  }

  /** Checks that a caller that gives up does not use up the ticket. */
  #checkTried(handedOff: HandedOff): void {
    const { server, now, report, weather } = this.init;
    const { life, isContinued, giver } = handedOff;
    // A second caller may have tried it right after the first one gave up.
    const successor = (handedOff.successor = server.ledger.successorOf(life) ?? handedOff.successor);
    const until = untilOf(handedOff);
    const holder = server.holder(life.key);
    if (!isContinued && holder === successor) return;
    this.#tried.delete(handedOff);
    if (isContinued || holder === life.value || this.#isDisturbed(handedOff) || !isLinkReliable(weather)) return;
    // The lease of a process that is blocked or dead ends, and the ticket with it.
    const process = handedOff.triedBy.find((each) => successor !== undefined && each.made(successor));
    if (process === undefined || process.isDead || process.lastPauseAt >= handedOff.since) return;
    if (now() < until)
      report(
        'kept',
        `a caller that gave up has used up the ticket of ${name(giver)}, ${(until - now()).toFixed(0)} ms early`,
      );
  }

  #checkSuccessor(handedOff: HandedOff, holding: Holding): void {
    const { server, report } = this.init;
    const { giver, life } = handedOff;
    if (handedOff.isContinued) report('exclusion', `${name(holding)} is the second one that continues ${name(giver)}`);
    handedOff.isContinued = true;
    if (server.ledger.hadAnother(life) && !this.#isDisturbed(handedOff))
      report('exclusion', `${name(holding)} continues ${name(giver)}, and another caller had the key in between`);
  }

  /** Whether nothing kept the only caller with the ticket from continuing the lock. */
  #hadToContinue(handedOff: HandedOff, { terms, process }: Holding): boolean {
    const { first, firstAt, triedBy } = handedOff;
    const { server, weather } = this.init;
    if (first !== terms || triedBy.length > 1 || process.lastPauseAt >= firstAt) return false;
    // Its process may wrongly believe that it still has the key.
    if (server.ledger.isUnawareOfLoss(handedOff.life.key, process, firstAt)) return false;
    return isLinkReliable(weather) && !this.#isDisturbed(handedOff);
  }

  #isDisturbed({ life, since }: HandedOff): boolean {
    return this.init.server.ledger.disturbedAt(life.key) >= since;
  }
}

/**
 * The key has to stay taken until this time, by the clock of the holder, and by that of each process that has given up and
 * put the ticket back.
 */
function untilOf({ giver, triedBy, since, ttl }: HandedOff): number {
  return since + ttl / Math.max(1, ...[giver.process, ...triedBy].map(({ rate }) => rate)) - TOLERANCE_MS;
}
