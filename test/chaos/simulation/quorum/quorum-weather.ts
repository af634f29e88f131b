import { named } from '../../../support/named.js';
import { isCalm, type Weather } from '../world/weather.js';
import { CALM as CALM_WEATHER } from '../world/weathers.js';

/** A weather with the additional faults of independent servers. */
export interface QuorumWeather extends Weather {
  /** How far a server's clock may be off, in ms. */
  readonly skew: number;
  /** The highest one-way latency to the one slow server, in ms. With 0, no server is slow. */
  readonly slowLatency: number;
  readonly everyNodeFreeze?: number;
  /** `any`: each server may freeze for a while. `one`: one server freezes until the storm ends. */
  readonly freezes: 'any' | 'one';
  /** A server restarts, and keeps its data. */
  readonly everyNodeRestart?: number;
  /** A server loses its data. */
  readonly everyNodeLoss?: number;
  /** A server goes down for good. */
  readonly everyNodeGone?: number;
  /** An operator restarts the servers one by one, while idle processes have leases of up to `extendsTo`. */
  readonly hasRollingRestarts?: boolean;
  /** In a `crowd` world: how many callers the nth process has (from 1), and their longest pause between locks in ms. */
  readonly crowds: (nth: number) => { readonly callers: number; readonly pauses: number };
}

const ALL_ALIKE = { callers: 2, pauses: 30 };
/** A process that nearly always holds the key and passes it between its callers, because others seldom want the key. */
const BUSY = { callers: 5, pauses: 5 };
const SELDOM = { callers: 1, pauses: 1_000 };

const CALM: Omit<QuorumWeather, 'name'> = {
  ...CALM_WEATHER,
  callers: 2,
  skew: 2_000,
  slowLatency: 0,
  freezes: 'any',
  crowds: () => ALL_ALIKE,
};

const LONG_LEASES = [30_000];

/** Like replicas with a scheduled job: all processes try once, at the same moment. */
const AT_ONCE = {
  ...CALM,
  latency: 15,
  processes: 6,
  callers: 1,
  triesOnce: 1,
  beat: 600,
  holds: 60,
  ttls: LONG_LEASES,
};

const STORMS: readonly QuorumWeather[] = named({
  'quorum: a calm day': CALM,
  'quorum: slow and frozen servers': {
    ...CALM,
    isGentle: false,
    latency: 20,
    slowLatency: 600,
    everyNodeFreeze: 800,
  },
  'quorum: one is frozen': { ...CALM, everyNodeFreeze: 200, freezes: 'one', ttls: LONG_LEASES },
  'quorum: servers restart': { ...CALM, isGentle: false, latency: 10, everyNodeRestart: 700, everyPause: 1_500 },
  'quorum: servers lose their data': {
    ...CALM,
    latency: 10,
    everyNodeLoss: 300,
    everyNodeFreeze: 300,
    everyNodeRestart: 2_000,
    steps: 16,
    holds: 1_000,
    ttls: LONG_LEASES,
  },
  'quorum: broken connections, long leases': {
    ...CALM,
    latency: 20,
    everyCut: 400,
    everySilence: 900,
    everyInboxCut: 1_500,
    lostWakeUps: 0.1,
    resends: false,
    ttls: LONG_LEASES,
  },
  'quorum: late commands, sent again': {
    ...CALM,
    latency: 20,
    lateDelivery: 2_500,
    everyCut: 400,
    everySilence: 800,
    everyNodeFreeze: 2_500,
    ttls: LONG_LEASES,
  },
  'quorum: one is gone': {
    ...CALM,
    isGentle: false,
    everyNodeGone: 500,
    everyPause: 1_000,
    everyDeath: 12_000,
    everyShutdown: 12_000,
    steps: 8,
  },
  'quorum: a crowd': { ...CALM, latency: 10, participants: 'crowd', ttls: LONG_LEASES, slowLatency: 60 },
  'quorum: a crowd in one process': {
    ...CALM,
    latency: 20,
    participants: 'crowd',
    ttls: LONG_LEASES,
    crowds: (nth) => (nth === 1 ? BUSY : SELDOM),
  },
  'quorum: locks are force-released': { ...CALM, spikes: 0.1, everyForce: 500, everyCut: 400, ttls: LONG_LEASES },
  'quorum: all try at the same moment': AT_ONCE,
  'quorum: all try at the same moment, and one is frozen': { ...AT_ONCE, everyNodeFreeze: 200, freezes: 'one' },
  'quorum: everything at once': {
    ...CALM,
    latency: 40,
    spikes: 0.02,
    refusals: 0.02,
    noScripts: 0.02,
    lostWakeUps: 0.1,
    inboxErrors: 0.1,
    everyCut: 2_000,
    everySilence: 4_000,
    everyInboxCut: 3_000,
    everyPause: 2_000,
    everySuspend: 6_000,
    everyDeath: 20_000,
    everyShutdown: 20_000,
    everyStep: 2_000,
    everyNodeFreeze: 3_000,
    everyNodeRestart: 3_000,
    everyNodeLoss: 4_000,
    everyNodeGone: 20_000,
    isGentle: false,
    ttls: [150, 300, 300, 1_200, 30_000],
  },
});

/** This weather lasts long, because each restart has to wait for the previous server's quarantine. */
const ROLLING_RESTARTS: QuorumWeather = {
  ...CALM,
  name: 'quorum: rolling restarts',
  hasRollingRestarts: true,
  isGentle: false,
  resends: false,
  processes: 4,
  ttls: LONG_LEASES,
  extendsTo: 150_000,
  lasts: 1_200_000,
};

export const QUORUM_WEATHERS: readonly QuorumWeather[] = [...STORMS, ROLLING_RESTARTS];

/** One world in five has rolling restarts, because they have more variants than a storm of a few seconds. */
export function quorumWeatherOf(seed: number): QuorumWeather {
  return seed % 5 === 3 ? ROLLING_RESTARTS : quorumStormOf(seed);
}

export function quorumStormOf(seed: number): QuorumWeather {
  return STORMS[seed % STORMS.length] as QuorumWeather;
}

/** Whether no message is lost, and no server fails. */
export function isQuiet(weather: QuorumWeather): boolean {
  return isMild(weather) && weather.everyNodeFreeze === undefined;
}

/** Whether no message is lost, and at most one server fails. */
export function isMild(weather: QuorumWeather): boolean {
  const { everyNodeFreeze, freezes, everyNodeRestart, everyNodeLoss, everyNodeGone, slowLatency } = weather;
  const events = [freezes === 'one' ? undefined : everyNodeFreeze, everyNodeRestart, everyNodeLoss, everyNodeGone];
  return isCalm(weather) && slowLatency === 0 && events.every((mean) => mean === undefined);
}
