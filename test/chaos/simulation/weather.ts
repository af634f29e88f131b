import { named } from '../../support/named.js';
import type { Sharing } from './sharing.js';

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

/** Whatever a world is like, apart from its name. */
export type Conditions = Omit<Weather, 'name'>;

export const CALM: Conditions = {
  latency: 4,
  spikes: 0,
  refusals: 0,
  poison: 0,
  noScripts: 0,
  lostWakeUps: 0,
  doubledWakeUps: 0,
  inboxRefusals: 0,
  inboxErrors: 0,
  resends: true,
  lateDelivery: 0,
  isGentle: true,
  ttls: [150, 300, 300, 300, 1_200],
  extensions: 0.2,
  keeps: 0.1,
  steps: 4,
  holds: 300,
  callers: 3,
  participants: 'mixed',
};

/** These leases outlast the storm and the queue. So if a process waits for the end of one, it waits too long. */
const LONG_LEASES = [30_000];

const BROKEN_CONNECTIONS: Conditions = {
  ...CALM,
  latency: 20,
  isGentle: false,
  everyCut: 500,
  everySilence: 1_500,
};

/** Broken connections still deliver commands, even after newer ones. */
const LATE_COMMANDS: Conditions = {
  ...CALM,
  latency: 20,
  resends: false,
  lateDelivery: 2_500,
  everyCut: 500,
  everySilence: 800,
  ttls: LONG_LEASES,
};

/** The kinds of worlds. Each seed takes the next one. */
export const WEATHERS: readonly Weather[] = named({
  'a calm day': CALM,
  neighbours: { ...CALM, isGentle: false, everyForeigner: 1_500, everyForce: 2_500, everyFlush: 5_000 },
  'blocked event loops': { ...CALM, isGentle: false, everyPause: 700, everyDeath: 15_000, spikes: 0.01 },
  // With long leases, values that are left behind show up.
  'a crowd on broken connections': {
    ...CALM,
    latency: 20,
    resends: false,
    everyCut: 600,
    everySilence: 800,
    ttls: [6_000, 6_000, 6_000, 300],
    callers: 6,
  },
  'a slow link': { ...CALM, latency: 250, spikes: 0.03, isGentle: false, everyShutdown: 15_000 },
  'broken connections': { ...BROKEN_CONNECTIONS, everyInboxCut: 1_000, lostWakeUps: 0.1 },
  'broken connections, nothing sent again': { ...BROKEN_CONNECTIONS, resends: false, refusals: 0.05 },
  'a server clock that steps': { ...CALM, isGentle: false, everyStep: 300 },
  'no inboxes': { ...CALM, isGentle: false, inboxRefusals: 0.6, lostWakeUps: 0.3, everyInboxCut: 800 },
  'long leases, lost wake-ups': {
    ...CALM,
    lostWakeUps: 0.3,
    doubledWakeUps: 0.2,
    everyInboxCut: 1_500,
    everyInboxSilence: 3_000,
    inboxErrors: 0.4,
    ttls: LONG_LEASES,
  },
  'long leases, dead processes': {
    ...CALM,
    isGentle: false,
    everyPause: 1_000,
    everyDeath: 6_000,
    everyForce: 1_000,
    everyForeigner: 2_000,
    everyFlush: 4_000,
    ttls: LONG_LEASES,
  },
  'long leases, broken connections': {
    ...CALM,
    latency: 20,
    everyCut: 800,
    everySilence: 1_200,
    everyInboxSilence: 2_000,
    ttls: LONG_LEASES,
  },
  'late commands': LATE_COMMANDS,
  'late commands, sent again': { ...LATE_COMMANDS, resends: true },
  // A few callers hold their locks for long, so that late commands meet a holder.
  'late commands, sent again, long holders': {
    ...LATE_COMMANDS,
    resends: true,
    isGentle: false,
    everyCut: 400,
    steps: 16,
    extensions: 0.8,
    callers: 2,
  },
  'one bad command among others': { ...CALM, latency: 20, poison: 0.05, ttls: LONG_LEASES },
  // Commands that are sent again arrive after later ones, also on a Cluster that redirects them.
  'forgotten scripts': {
    ...CALM,
    latency: 20,
    noScripts: 0.3,
    isGentle: false,
    everyPause: 1_500,
    everyForce: 1_500,
    extensions: 0.4,
    keeps: 0.4,
    ttls: [300, 600, 2_500, 30_000],
  },
  shutdowns: { ...CALM, latency: 20, everyShutdown: 2_000, callers: 6, ttls: LONG_LEASES },
  'suspended machines': { ...CALM, isGentle: false, everySuspend: 1_000, everyPause: 1_500 },
  // Grants arrive late, twice, or at a process that is blocked.
  'grants that come late': {
    ...CALM,
    latency: 60,
    spikes: 0.05,
    isGentle: false,
    doubledWakeUps: 0.3,
    everyPause: 1_200,
    everyCut: 2_500,
    everyInboxCut: 2_500,
    everyStep: 2_000,
    extensions: 0,
    keeps: 0.4,
    holds: 60,
    callers: 2,
    ttls: LONG_LEASES,
  },
  // Messages cross the commands of their receivers.
  'grants that cross': { ...CALM, latency: 150, doubledWakeUps: 0.3, holds: 40, callers: 4, ttls: LONG_LEASES },
  'a crowd': { ...CALM, ttls: LONG_LEASES, participants: 'crowd' },
  'a crowd whose inboxes fail': {
    ...CALM,
    everyInboxCut: 800,
    inboxErrors: 0.7,
    ttls: LONG_LEASES,
    participants: 'crowd',
  },
  'a crowd and a foreign program': { ...CALM, ttls: LONG_LEASES, participants: 'crowd and foreign program' },
  'everything at once': {
    ...CALM,
    latency: 40,
    spikes: 0.02,
    refusals: 0.03,
    poison: 0.01,
    noScripts: 0.02,
    lostWakeUps: 0.1,
    doubledWakeUps: 0.05,
    inboxRefusals: 0.05,
    inboxErrors: 0.1,
    everyCut: 2_000,
    everySilence: 3_000,
    everyInboxCut: 2_000,
    everyInboxSilence: 10_000,
    everyPause: 1_500,
    everySuspend: 5_000,
    everyDeath: 20_000,
    everyShutdown: 20_000,
    everyFlush: 10_000,
    everyRestart: 10_000,
    everyForce: 5_000,
    everyForeigner: 5_000,
    isGentle: false,
    ttls: [...CALM.ttls, 30_000],
  },
});

export function weatherOf(seed: number): Weather {
  return WEATHERS[seed % WEATHERS.length] as Weather;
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
