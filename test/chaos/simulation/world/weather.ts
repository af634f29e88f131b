import type { Sharing } from '../callers/sharing.js';

/**
 * The faults and the callers of a world. Chances are from 0 to 1. `every…` is the mean time between two events in ms.
 * Default: never.
 */
export interface Weather {
  readonly name: string;
  /** The longest time that one way takes, in ms. */
  readonly latency: number;
  /** Chance that one way takes thirty times as long. */
  readonly spikes: number;
  /** Chance that the server refuses a batch with a temporary error, such as OOM. */
  readonly refusals: number;
  /** Chance that a single command of a batch fails with a permanent error. */
  readonly poison: number;
  /** Chance that the server does not know the script of a batch. Then the batch is sent again, after later commands. */
  readonly noScripts: number;
  readonly lostWakeUps: number;
  /** Chance that a message arrives a second time, later. */
  readonly doubledWakeUps: number;
  /** Chance that the server does not allow a process to subscribe. */
  readonly inboxRefusals: number;
  /** Chance that SUBSCRIBE fails with a temporary error. */
  readonly inboxErrors: number;
  /** Whether the client resends unanswered commands after its connection broke. */
  readonly resends: boolean;
  /** For how many ms a broken connection may still deliver commands, even after newer ones. 0: never after newer ones. */
  readonly lateDelivery: number;
  readonly everyCut?: number;
  /** A connection accepts everything and delivers nothing. */
  readonly everySilence?: number;
  readonly everyInboxCut?: number;
  /** An inbox delivers nothing more, and neither side notices. */
  readonly everyInboxSilence?: number;
  readonly everyPause?: number;
  /** A machine is suspended. Afterwards its clock has jumped. */
  readonly everySuspend?: number;
  readonly everyDeath?: number;
  /** How long a process may hang before it dies, while its connections stay open, in ms. Default: 0. */
  readonly hangs?: number;
  /** A process closes its engine, and then its client. */
  readonly everyShutdown?: number;
  readonly everyFlush?: number;
  readonly everyRestart?: number;
  readonly everyForce?: number;
  readonly everyForeigner?: number;
  /** The server's time of day steps, as after a failover to a replica. */
  readonly everyStep?: number;
  /** The server's clock is set, so every lease ends earlier or later than it should. */
  readonly everyLeap?: number;
  /** Whether callers only acquire, hold, give up and release: no extensions, no `maxHold`, no `minHold`. */
  readonly isGentle: boolean;
  /** The `ttl` of each caller is one of these. There are few, so that the next caller can often take over a lease. */
  readonly ttls: readonly number[];
  /** Chance that a holder extends its lock between two steps. */
  readonly extensions: number;
  /** The longest `ttl` of an extension, in ms. Default: `LONGEST_EXTENSION`. */
  readonly extendsTo?: number;
  /** Chance that a caller uses `minHold`. */
  readonly keeps: number;
  /** A holder releases its lock after fewer steps than this. */
  readonly steps: number;
  /** The longest time between two steps, in ms. Most holders are faster. */
  readonly holds: number;
  /** Default: `PROCESSES`. */
  readonly processes?: number;
  /** The number of callers in each process. */
  readonly callers: number;
  /**
   * `crowd`: one process wants a key all the time, and other processes want it too, or a program without this package.
   */
  readonly participants: 'mixed' | 'crowd' | 'crowd and foreign program';
  /** Default: no sharing. */
  readonly sharing?: Sharing;
  /** All callers come at the same time, each time that this many ms have passed. Default: at random times. */
  readonly beat?: number;
  /** The memory of the server is full for some seconds. */
  readonly everyFull?: number;
  /** How often callers hand their locks off, from 0 to 1. Default: never. */
  readonly handOffs?: number;
  /** The replica becomes the master. It has all data. */
  readonly everyFailOver?: number;
  /**
   * New connections lead to another, empty server, and the first one stays up. Each process notices that within this time,
   * in ms. Default: there is no other server.
   */
  readonly movesWithin?: number;
  /** Chance that a caller tries only once. The others draw their `wait`. */
  readonly triesOnce?: number;
  /** How many callers of `lead()` each process has. Default: none. */
  readonly leaders?: number;
  /** How soon another process starts after one has died, in ms, even if the server is down. Default: never. */
  readonly startsAgainIn?: number;
  /** The length of the storm in ms. Default: `STORM_MS`. */
  readonly lasts?: number;
}

const SPIKE_FACTOR = 30;
const LONGEST_SPIKE_MS = 2_000;

/** The longest time that one way may take, in ms. */
export function longestWay({ latency, spikes }: Weather): number {
  return spikes === 0 ? latency : longestSpike(latency);
}

export function longestSpike(latency: number): number {
  return Math.min(latency * SPIKE_FACTOR, LONGEST_SPIKE_MS);
}

/** Whether the server answers each command once and soon. */
export function isLinkReliable({
  spikes,
  refusals,
  poison,
  noScripts,
  everyCut,
  everySilence,
  everyRestart,
  everyFailOver,
}: Weather): boolean {
  return (
    [spikes, refusals, poison, noScripts].every((chance) => chance === 0) &&
    [everyCut, everySilence, everyRestart, everyFailOver].every((mean) => mean === undefined)
  );
}

/** Whether nothing keeps a woken process from taking a free key at once. */
export function isCalm(weather: Weather): boolean {
  return (
    weather.isGentle &&
    weather.everyFull === undefined &&
    weather.participants === 'mixed' &&
    isLinkReliable(weather) &&
    areWakeUpsReliable(weather)
  );
}

/** Whether each process in a queue receives all of its messages. */
export function areWakeUpsReliable({
  lostWakeUps,
  inboxRefusals,
  inboxErrors,
  everyInboxCut,
  everyInboxSilence,
  everyFailOver,
  movesWithin,
}: Weather): boolean {
  return (
    [lostWakeUps, inboxRefusals, inboxErrors].every((chance) => chance === 0) &&
    [everyInboxCut, everyInboxSilence, everyFailOver, movesWithin].every((mean) => mean === undefined)
  );
}
