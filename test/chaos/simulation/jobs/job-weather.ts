// Builds a simulation's plan from its seed. A *weather* modifies the ordinary plan to make one kind of fault frequent.
import { Dice } from '../../../support/random.mjs';
import { INCIDENTS, withRestarts } from './incidents.js';
import {
  hasTimer,
  QUORUM_FAULTS,
  REPLICA_FAULTS,
  FLEET_FAULTS,
  QUICK,
  SHUTDOWN_GRACE_MS,
  STORM_TICKS,
  stormEndOf,
  toleranceOf,
  type Fault,
  type FaultKind,
  type Plan,
  type Release,
  type Scheduler,
  type Work,
} from './plan.js';
import { Rollouts } from './rollouts.js';

const STORMS = {
  'jobs on ordinary days': (plan) => plan,
  'jobs that catch up': withCatchUp,
  'jobs on a quorum': onQuorum,
  'jobs that are released by force': withForcedReleases,
  'jobs whose schedule changes': withNewSchedule,
  'jobs in many deploys': withDeploys,
  'jobs with wrong clocks': withWrongClock,
  'jobs in one rolling deploy': withOneDeploy,
  'jobs that are added and removed': withAddedJob,
  'intervals that are deployed and scaled down': withScaling,
  'jobs whose new schedule may be rolled back': withRollout,
} satisfies Record<string, (plan: Plan, dice: Dice) => Plan>;

const RESTARTS = 'jobs whose Redis restarts';

const WEATHERS = { ...STORMS, ...INCIDENTS, [RESTARTS]: withRestarts };

/** One seed in this many has restarts. Keep this coprime to the numbers of `STORMS` and `INCIDENTS`. */
const RESTARTS_EVERY = 7;

/** Every third seed gets an incident. Keep this coprime to the number of `STORMS`, or some storms never occur. */
const INCIDENT_EVERY = 3;

export type JobWeather = keyof typeof WEATHERS;

export const JOB_WEATHERS = Object.keys(WEATHERS) as JobWeather[];

export function jobWeatherOf(seed: number): JobWeather {
  if (seed % RESTARTS_EVERY === 4) return RESTARTS;

  const hasIncident = (seed + 1) % INCIDENT_EVERY === 0;
  const names = Object.keys(hasIncident ? INCIDENTS : STORMS);
  const turn = hasIncident ? Math.floor(seed / INCIDENT_EVERY) : seed;
  return names[turn % names.length] as JobWeather;
}

export function planOf(seed: number): Plan {
  const dice = new Dice(seed);
  const plan = WEATHERS[jobWeatherOf(seed)](ordinaryPlan(seed, dice), dice);
  return { ...plan, faults: plan.faults.toSorted((one, other) => one.at - other.at) };
}

// The ordinary plan

const ORDINARY_FAULTS: readonly FaultKind[] = [
  ...REPLICA_FAULTS,
  ...REPLICA_FAULTS,
  ...FLEET_FAULTS,
  'Redis loses its data',
  'is called manually',
  'is called manually',
];

function ordinaryPlan(seed: number, dice: Dice): Plan {
  const scheduler = dice.pick<Scheduler>('cron', dice.pick('cron', 'recipe'), 'interval', dice.pick('date', 'timeout'));
  const period = dice.pick(2_000, 10_000, 10_000, 10_000, dice.pick(20_000, 20_000, 30_000, 120_000));
  const options = randomOptions(scheduler, period, dice);

  // The simulation runs until the slowest clock has caught up, so limit the clock skew to a few periods.
  const range = Math.min(3 * period, dice.pick(0, 0, 40, 800, toleranceOf(options) / 10, 0.8 * toleranceOf(options)));
  const calm: Plan = {
    ...{ seed, scheduler, isAdded: false, period, options, servers: 1, idleJobs: 0, works: [], faults: [], traps: [] },
    waitsForCompletion: (scheduler === 'cron' || scheduler === 'recipe') && dice.chance(0.15),
    catchUpDelay: dice.pick(0, 2_000, 2_000, 2_000, 8_000, Infinity),
    skews: dice.times(dice.pick(1, 2, 2, 3, 3), () => dice.below(range) - range / 2),
    latency: dice.pick(2, 2, 2, 30),
  };

  const works = dice.times(STORM_TICKS + 1, () => (dice.chance(0.5) ? QUICK : randomWork(calm, dice)));
  return withFaults({ ...calm, works }, dice, dice.pick(0, 1, 2, 3, 4, 6), ORDINARY_FAULTS);
}

function randomOptions(scheduler: Scheduler, period: number, dice: Dice): Plan['options'] {
  const catchUp = dice.pick(0, undefined, undefined, period / 2, period * 0.9, period * 3);
  return {
    ...(catchUp !== undefined && { catchUp }),
    ...((catchUp ?? 0) > 0 && dice.chance(0.5) && { onInterrupted: 'repeat' as const }),
    ...(dice.chance(0.2) && { maxHold: dice.pick(period / 4, period * 1.5) }),
    ...(dice.chance(0.5) && { ttl: dice.pick(1_500, 5_000, 10_000) }),
    ...(dice.chance(0.25) && scheduler !== 'interval' && { minHold: dice.pick(1_000, 5_000, 120_000) }),
    ...(dice.chance(0.15) && { backendWait: dice.pick(0, 10_000) }),
  };
}

/** The shortest lease that these options allow. Faults of about that length are the ones that end a lease. */
function shortestTtlOf({ ttl, onInterrupted }: Plan['options']): number {
  return ttl ?? (onInterrupted ? 30_000 : 5_000);
}

function randomSpan({ options, period }: Plan, dice: Dice): number {
  return dice.below(dice.pick(300, 3_000, Math.min(2 * shortestTtlOf(options), 5 * period), period, 2.5 * period));
}

function randomWork(plan: Plan, dice: Dice): Work {
  const ends = dice.chance(0.55) ? 'returns' : dice.pick<Work['ends']>('throws', 'throws', 'hangs', 'blocks');
  return { ms: randomSpan(plan, dice), ends, obeysSignal: dice.chance(0.5) };
}

/** Adds random faults and traps to the plan. Many of the faults hit the first few round trips after a tick. */
function withFaults(plan: Plan, dice: Dice, count: number, kinds: readonly FaultKind[]): Plan {
  const { period, skews, latency } = plan;

  const faults = dice.times(count, (): Fault => {
    const slot = dice.below(skews.length);
    const tick = dice.below(STORM_TICKS) * period - (hasTimer(plan) ? 0 : (skews[slot] ?? 0));
    const soon = dice.below(80 * latency) / 10;
    const at = tick + dice.pick(soon, soon, dice.below(1_500), -dice.below(1_500), dice.below(period));
    return { at, kind: dice.pick(...kinds), slot, ms: randomSpan(plan, dice) };
  });
  const traps = dice.times(dice.below(Math.min(count, 2) + 1), () => ({
    write: dice.below(2 * STORM_TICKS),
    kind: dice.pick<FaultKind>('freezes', dice.pick(...REPLICA_FAULTS), dice.pick(...kinds)),
    ms: randomSpan(plan, dice),
  }));
  return { ...plan, faults: [...plan.faults, ...faults], traps: [...plan.traps, ...traps] };
}

// Weathers

/** A job with `catchUp` and a period long enough to catch up before the next tick. Some runs crash their process. */
function withCatchUp(plan: Plan, dice: Dice): Plan {
  const period = 24_000;
  const options: Plan['options'] = {
    catchUp: dice.pick(20_000, 72_000),
    ttl: dice.pick(1_500, 3_000, 5_000),
    ...(dice.chance(0.6) && { onInterrupted: 'repeat' as const }),
    ...(dice.chance(0.2) && { maxHold: 8_000 }),
  };
  const works = plan.works.map((work): Work => {
    if (dice.chance(0.35)) return { ...work, ends: 'crashes', ms: dice.below(3_000) };
    return { ...work, ms: dice.below(dice.pick(3_000, 3_000, 10_000, 30_000)) };
  });

  const scheduler = plan.scheduler === 'timeout' ? 'cron' : plan.scheduler;
  const skews = plan.skews.map((skew) => skew % 1_000);
  const waitsForCompletion = (scheduler === 'cron' || scheduler === 'recipe') && dice.chance(0.3);

  // Freeze a process for longer than its lease while it records a run's start, so that it has to undo that start.
  const pause = {
    write: dice.below(STORM_TICKS),
    kind: 'freezes',
    ms: shortestTtlOf(options) + dice.below(4_000),
  } as const;
  const traps = dice.chance(0.4) ? [pause] : [];

  const calm = { ...plan, scheduler, period, options, works, skews, waitsForCompletion, faults: [], traps };
  return withFaults(calm, dice, dice.pick(2, 4), [...REPLICA_FAULTS, ...FLEET_FAULTS, 'is called manually']);
}

/** Moves the job to a quorum of three servers. Omits data loss, which the lock simulations cover for quorums. */
function onQuorum(ordinary: Plan, dice: Dice): Plan {
  // Performance: each command goes to all servers, so replace a long period with a shorter one.
  const plan = ordinary.period > 10_000 ? withCatchUp(ordinary, dice) : ordinary;
  const keepsData = ({ kind }: Pick<Fault, 'kind'>): boolean => kind !== 'Redis loses its data';

  const quorum = { ...plan, servers: 3, faults: plan.faults.filter(keepsData), traps: plan.traps.filter(keepsData) };
  return withFaults(quorum, dice, dice.below(3), [...QUORUM_FAULTS, ...QUORUM_FAULTS, 'the lock is released by force']);
}

function withForcedReleases(ordinary: Plan, dice: Dice): Plan {
  const plan = dice.chance(0.7) ? withCatchUp(ordinary, dice) : ordinary;
  const { faults, traps } = withFaults({ ...plan, faults: [] }, dice, dice.pick(2, 4), [
    'the lock is released by force',
  ]);

  // Also cut off some replicas, so that the holder misses the notification of the forced release.
  const cuts = faults.flatMap((fault): Fault[] => (dice.chance(0.5) ? [{ ...fault, kind: 'is cut off' }] : []));
  return { ...plan, faults: [...plan.faults, ...cuts, ...faults], traps };
}

function withNewSchedule(plan: Plan, dice: Dice): Plan {
  const period = plan.period === 2_000 ? 4_000 : plan.period * dice.pick(0.1, 0.2, 0.5, 2);
  const from = dice.below(0.7 * stormEndOf(plan));

  const scheduler = plan.scheduler === 'timeout' ? 'interval' : plan.scheduler;
  const { minHold: _ofTimeout, ...withoutMinHold } = plan.options;
  const options = scheduler === 'interval' ? withoutMinHold : plan.options;

  const skews = plan.skews.map((skew) => skew % (4 * period));
  return withRelease({ ...plan, scheduler, options, skews }, dice, { from, period });
}

/** Several rolling deploys follow each other closely, and runs take longer than the shutdown grace period. */
function withDeploys(ordinary: Plan, dice: Dice): Plan {
  const period = 48_000;
  const options = { catchUp: 3 * period, ttl: 5_000, onInterrupted: 'repeat' } as const;
  const works = dice.times(6, (): Work => {
    const ends = dice.pick<Work['ends']>('returns', 'returns', 'returns', 'throws', 'crashes');
    return {
      ms: SHUTDOWN_GRACE_MS + dice.below(ends === 'returns' ? 12_000 : 3_000),
      ends,
      obeysSignal: dice.chance(0.5),
    };
  });

  const skews = ordinary.skews.map((skew) => skew % 1_000);
  const plan = { ...ordinary, scheduler: 'cron', period, options, works, skews, faults: [], traps: [] } as const;
  const deploys = dice.times(dice.pick(2, 3, 4), (index) => rollingDeploy(plan, dice, 1_000 + index * 7_000));
  return withFaults({ ...plan, faults: deploys.flat() }, dice, dice.below(3), REPLICA_FAULTS);
}

/** One replica's clock, or the Redis clock, is off by more than the job's tolerance. */
function withWrongClock(plan: Plan, dice: Dice): Plan {
  const minHold = dice.pick(1_000, 5_000);
  const ms = Math.round(dice.pick(1.5 * minHold, 3 * minHold, 2 * minHold + 2.5 * plan.period));
  const options = plan.scheduler === 'interval' ? plan.options : { ...plan.options, minHold };
  const skews = plan.skews.map((skew) => skew % (0.4 * minHold));

  if (dice.chance(0.6)) return { ...plan, options, skews: skews.with(0, dice.pick(ms, ms, -ms)) };

  const at = dice.below(stormEndOf(plan));
  const setBack: Fault = { at, kind: 'the clock of Redis is set back', slot: 0, ms: dice.pick(ms, 3_600_000) };
  return { ...plan, options, skews, faults: [...plan.faults, setBack] };
}

/** A single rolling deploy. Unlike in `withDeploys()`, the job can have any scheduler and any options. */
function withOneDeploy(ordinary: Plan, dice: Dice): Plan {
  const plan = dice.chance(0.3) ? withCatchUp(ordinary, dice) : ordinary;
  return withRelease(plan, dice, { from: dice.below(stormEndOf(plan)), period: plan.period });
}

/** A job from `addJob()` that also gets manual calls. In most plans, the app removes the job for a while. */
function withAddedJob(ordinary: Plan, dice: Dice): Plan {
  const base = dice.chance(0.5) ? withCatchUp(ordinary, dice) : ordinary;
  const added = { ...base, scheduler: 'cron', isAdded: true } as const;
  const plan = withFaults(dice.chance(0.2) ? onQuorum(added, dice) : added, dice, 3, ['is called manually']);

  const removed = withFaults(plan, dice, dice.pick(0, 0, 1, 2), ['removes the job', 'all remove the job']);
  const replaced = withFaults(removed, dice, dice.pick(0, 1, 3), ['adds the job anew']);
  return dice.chance(0.4) ? replaced : withSelfRemoval(replaced, dice);
}

/**
 * Each run removes its own job, which has a single date in half of the plans. The other replicas reach the tick after
 * the removal, because their clocks are behind, they are frozen, or they add the job later.
 */
function withSelfRemoval(plan: Plan, dice: Dice): Plan {
  const { period } = plan;
  const minHold = dice.pick(1_000, 5_000, 60_000);
  const catchUp = dice.pick(0, period / 2, 3 * period, 3 * period);
  const { onInterrupted: _needsCatchUp, ...withoutRepeat } = plan.options;
  const options = { ...(catchUp > 0 ? plan.options : withoutRepeat), minHold, catchUp };

  const range = Math.min(3 * period, dice.pick(0, 300, 0.8 * minHold));
  const skews = dice.times(dice.pick(2, 3, 3), () => dice.below(range) - range / 2);

  const works = dice.times(STORM_TICKS + 1, (index): Work => {
    const work = dice.chance(0.7) ? QUICK : (plan.works[index] ?? QUICK);
    const at = dice.pick('the start', 'the end', 'the next turn');
    return { ...work, removal: { at, ms: randomSpan(plan, dice) } };
  });

  const date = dice.chance(0.5) ? period : undefined;
  const latecomers = dice.times(dice.below(4), (): Fault => {
    const tick = date ?? dice.below(STORM_TICKS) * period;
    const kind = dice.pick<FaultKind>('freezes', 'shuts down', 'removes the job', 'the job is forgotten');
    const at = tick + (kind === 'freezes' ? -range - 20 : dice.below(dice.pick(100, period)));
    return { at, kind, slot: dice.below(skews.length), ms: randomSpan(plan, dice) };
  });

  // A single-date job gets no manual calls: they would run for other ticks than its only one.
  const fits = ({ kind }: Pick<Fault, 'kind'>): boolean => date === undefined || kind !== 'is called manually';
  const faults = [...(dice.chance(0.5) ? plan.faults.filter(fits) : []), ...latecomers];
  return { ...plan, date, options, skews, works, faults, traps: plan.traps.filter(fits) };
}

/** An interval job whose replicas are deployed, added and removed at random times. At least one is always up. */
function withScaling(ordinary: Plan, dice: Dice): Plan {
  const plan = mostlyHealthy(ordinary, dice, 'interval', dice.pick(10_000, 30_000, 120_000));
  const fleet = new Rollouts(plan, dice);

  for (const at of dice.times(dice.pick(1, 2, 4), () => dice.below(stormEndOf(plan))).sort((a, b) => a - b)) {
    fleet.waitUntil(at);
    if (dice.chance(0.5)) fleet.deploy();
    else if (dice.chance(0.3)) fleet.add();
    else fleet.removeOne();
  }
  return { ...plan, faults: [...plan.faults, ...fleet.faults] };
}

/**
 * A deploy changes the schedule, and may be rolled back. One schedule is much more frequent than the other, so a stale
 * next fire time from the frequent one would look overdue for a long time.
 */
function withRollout(ordinary: Plan, dice: Dice): Plan {
  const [frequent, rare] = [dice.pick(4_000, 10_000, 24_000), dice.pick(60_000, 120_000)];
  const rollback = dice.pick('none', 'of all replicas', 'of a canary');
  const [period, newPeriod] = dice.chance(rollback === 'none' ? 0.8 : 0.2) ? [frequent, rare] : [rare, frequent];

  const scheduler = dice.pick<Scheduler>('cron', 'cron', 'interval');
  const plan = mostlyHealthy(ordinary, dice, scheduler, period);
  const fleet = new Rollouts(plan, dice);
  const from = fleet.waitUntil(dice.below(2 * period));

  if (rollback === 'of a canary') fleet.add();
  else fleet.deploy();
  const until = rollback === 'none' ? Infinity : fleet.waitUntil(fleet.now + dice.below(dice.pick(3 * frequent, rare)));
  if (rollback === 'of a canary') fleet.removeNewest();
  if (rollback === 'of all replicas') fleet.deploy();

  const isAdded = scheduler === 'cron' && dice.chance(0.3);
  const release = { from, until, period: newPeriod };
  return { ...plan, isAdded, release, faults: [...plan.faults, ...fleet.faults] };
}

/** A plan with few failed runs and few faults, so there are long periods in which any alarm would be false. */
function mostlyHealthy(ordinary: Plan, dice: Dice, scheduler: Scheduler, period: number): Plan {
  const options = randomOptions(scheduler, period, dice);
  const skews = ordinary.skews.map((skew) => skew % Math.min(period, 0.4 * toleranceOf(options)));
  const works = dice.chance(0.7) ? [] : ordinary.works;
  const waitsForCompletion = scheduler === 'cron' && ordinary.waitsForCompletion;

  const calm = { ...ordinary, scheduler, period, options, skews, works, waitsForCompletion, faults: [], traps: [] };
  return withFaults(calm, dice, dice.pick(0, 0, 0, 1, 2), ORDINARY_FAULTS);
}

function withRelease(plan: Plan, dice: Dice, release: Release): Plan {
  const deploy = rollingDeploy(plan, dice, release.from, dice.pick(300, 3_000, plan.period));
  return { ...plan, release, faults: [...plan.faults, ...deploy] };
}

function rollingDeploy({ skews }: Plan, dice: Dice, from: number, step = 2_000): Fault[] {
  return skews.map((_, slot) => ({ at: from + slot * step, kind: 'shuts down', slot, ms: dice.below(1_500) }));
}
