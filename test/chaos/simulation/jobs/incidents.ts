// Plans in which a healthy job suffers one kind of incident. The job's period is often much longer than a replica needs
// to notice the incident. Otherwise, the next tick would repair the record and hide the damage.
import type { Dice } from '../../../support/random.mjs';
import { REPLICA_FAULTS, QUICK, STORM_TICKS, type Fault, type FaultKind, type Plan, type Work } from './plan.js';

export const INCIDENTS = {
  'jobs that are paused': withPauses,
  'jobs that two operators run again': withRunAgain,
  'jobs whose record is lost': withLostRecord,
  'jobs with an outage at a tick': withOutageAtTick,
  'jobs that are down after a rollback': withRollback,
  'jobs whose runs outlast their period': withLongRuns,
  'jobs that are removed and added during a run': withRemovalDuringRun,
  'jobs whose Redis loads an older snapshot': withOlderSnapshot,
} satisfies Record<string, (plan: Plan, dice: Dice) => Plan>;

/** Unrelated faults that may be added to any incident. */
const EXTRA_FAULTS: readonly FaultKind[] = [
  ...REPLICA_FAULTS,
  'Redis is down',
  'the job is paused',
  'the job is forgotten',
  'is called manually',
];

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

function withPauses(ordinary: Plan, dice: Dice): Plan {
  const plan = healthy(ordinary, dice, dice.pick(20_000, MINUTE, MINUTE, 4 * MINUTE));
  const { period } = plan;

  const faults = dice.times(dice.pick(1, 1, 2), () => {
    const pause = fault('the job is paused', dice.below(3 * period), 1_000 + dice.below(dice.pick(1, 2.5) * period));
    const meanwhile = dice.times(dice.below(3), () => {
      const kind = dice.pick<FaultKind>('the job is resumed', 'the job is resumed', 'all shut down', 'is run again');
      return fault(kind, pause.at + dice.below(1.2 * pause.ms), dice.below(10_000));
    });
    return [pause, ...meanwhile];
  });
  return adding(plan, faults.flat());
}

/** Ticks fail, crash or are missed. Two operators open the dashboard, and each clicks "Run again" some time later. */
function withRunAgain(ordinary: Plan, dice: Dice): Plan {
  const plan = healthy(ordinary, dice, dice.pick(20_000, MINUTE, 4 * MINUTE));
  const { period, skews } = plan;

  const works = dice.times(3 * STORM_TICKS, (): Work => {
    const ends = dice.pick<Work['ends']>('returns', 'returns', 'returns', 'throws', 'throws', 'crashes');
    return { ms: dice.below(dice.pick(50, 3_000)), ends, obeysSignal: dice.chance(0.5) };
  });
  const faults = dice.times(STORM_TICKS - 1, (index) => {
    const openedAt = index * period + dice.below(dice.pick(10_000, period));
    const clicks = dice.times(2, () =>
      fault('is run again', openedAt, dice.below(dice.pick(20, 5_000, period, 3 * period)), dice.below(skews.length)),
    );
    const kind = dice.pick<FaultKind>('the job is paused', 'Redis is down', 'all die');
    return index > 0 && dice.chance(0.4) ? [around(index * period, kind, plan, dice), ...clicks] : clicks;
  });
  return adding({ ...plan, works }, faults.flat());
}

/**
 * The job's record is lost or forgotten. The app may also remove an added job, from one replica or from all. Often, all
 * replicas are down at the next tick.
 */
function withLostRecord(ordinary: Plan, dice: Dice): Plan {
  const plan = { ...healthy(ordinary, dice, dice.pick(MINUTE, 4 * MINUTE, 20 * MINUTE, HOUR)), servers: 1 };
  const { period } = plan;
  const tick = laterTick(plan, dice);
  const at = tick - dice.below(period);

  const kind = dice.chance(0.6) ? 'Redis restarts empty' : dice.pick('Redis loses its data', 'the job is forgotten');
  const faults = [fault(kind, at, dice.below(dice.pick(300, 10_000)))];
  if (dice.chance(0.6)) faults.push(downtimeAt(tick, plan, dice));
  if (plan.isAdded && dice.chance(0.7)) {
    const removal = dice.pick<FaultKind>('removes the job', 'all remove the job', 'all remove the job');
    faults.push(fault(removal, Math.max(0, at - dice.below(period / 2)), dice.below(2 * period)));
  }
  return adding(plan, faults);
}

/** At one tick, an outage strikes or the claiming replica dies. Often, an operator then runs the job manually. */
function withOutageAtTick(ordinary: Plan, dice: Dice): Plan {
  const plan = healthy(ordinary, dice, dice.pick(MINUTE, 4 * MINUTE, 20 * MINUTE, HOUR));
  const { period, skews, latency, scheduler, servers } = plan;
  const tick = laterTick(plan, dice);

  const restart = servers === 1 ? 'Redis restarts empty' : 'Redis is down';
  const outage = around(tick, dice.pick('Redis is down', restart, 'Redis freezes', 'is cut off'), plan, dice);

  const claimant = scheduler === 'interval' ? 0 : skews.indexOf(Math.max(...skews));
  const claimedAt = scheduler === 'interval' ? tick : tick - Math.max(...skews);
  const death = fault('dies', claimedAt + dice.below(40 * latency) / 10, dice.below(period), claimant);

  const manualRuns = dice.times(dice.below(3), () =>
    fault(dice.pick('is called manually', 'is run again'), tick + dice.below(dice.pick(MINUTE, period)), 0),
  );
  return adding(plan, [dice.chance(0.75) ? outage : death, ...manualRuns]);
}

/** A canary or all replicas get a new schedule, which is rolled back. All replicas are then down at the next tick. */
function withRollback(ordinary: Plan, dice: Dice): Plan {
  const plan = healthy(ordinary, dice, dice.pick(MINUTE, 4 * MINUTE, 20 * MINUTE, HOUR));
  const { period, skews } = plan;
  const tick = laterTick(plan, dice);
  const until = tick - period + 10_000 + dice.below(0.6 * period);
  const from = Math.max(0, until - 1_000 - dice.below(dice.pick(8_000, period)));

  const canary = [fault('is added', from + 1, 0, skews.length), fault('is scaled down', until, 0, skews.length)];
  const deploys = [from, until].flatMap((at) =>
    skews.map((_, slot) => fault('shuts down', at + 900 * slot, 500, slot)),
  );

  const release = { from, until, period: period * dice.pick(0.5, 1.5, 2, 4, 4) };
  return adding({ ...plan, release }, [...(dice.chance(0.7) ? canary : deploys), downtimeAt(tick, plan, dice)]);
}

function withLongRuns(ordinary: Plan, dice: Dice): Plan {
  const plan = healthy(ordinary, dice, dice.pick(20_000, 30_000, MINUTE, 4 * MINUTE));

  const works = dice.times(STORM_TICKS - 1, (): Work => {
    const ms = plan.period + dice.below(dice.pick(0.8, 0.8, 2) * plan.period);
    return dice.chance(0.4) ? QUICK : { ms, ends: dice.chance(0.8) ? 'returns' : 'throws', obeysSignal: true };
  });
  return { ...plan, works };
}

/** Replicas remove and add the job again while it runs. The run may then be cut off by a crash, shutdown or outage. */
function withRemovalDuringRun(ordinary: Plan, dice: Dice): Plan {
  const plan = healthy(ordinary, dice, dice.pick(MINUTE, 4 * MINUTE), 'cron');
  const { period, skews } = plan;
  const options = { catchUp: period * dice.pick(0.9, 3), ttl: 5_000, onInterrupted: 'repeat' } as const;
  const date = dice.chance(0.5) ? 0 : undefined;
  const work: Work = { ms: 20_000, ends: dice.pick('returns', 'returns', 'throws'), obeysSignal: dice.chance(0.5) };

  const newcomer = dice.chance(0.6) ? [fault('is added', 1_500, 0, skews.length)] : [];
  const removals = dice.times(dice.pick(1, 2, 3), () => {
    const slot = dice.below(skews.length + newcomer.length);
    return fault('removes the job', 2_000 + dice.below(20_000), dice.pick(0, 10, dice.below(10_000)), slot);
  });

  const kind = dice.pick<FaultKind>('dies', 'dies', 'shuts down', 'shuts down', 'is cut off');
  const at = 2_000 + dice.below(20_000);
  const ends = dice.chance(0.75) ? skews.map((_, slot) => fault(kind, at, dice.below(12_000), slot)) : [];
  return adding({ ...asAdded(plan, date), options, works: [work] }, [...newcomer, ...removals, ...ends]);
}

/** Redis crashes after a run, and loads a snapshot from before that run ended. A new replica starts later. */
function withOlderSnapshot(ordinary: Plan, dice: Dice): Plan {
  const plan = { ...healthy(ordinary, dice, dice.pick(4 * MINUTE, 20 * MINUTE, HOUR)), servers: 1 };
  const { period, skews, scheduler } = plan;
  const tick = dice.below(STORM_TICKS) * period;
  const works = dice.times(STORM_TICKS, (): Work => ({ ...QUICK, ms: 4_000 }));

  const savedAt = dice.chance(0.4) ? tick + 2_000 : Math.max(-1_200, tick - dice.below(dice.pick(1, 2) * period));
  const crashAt = tick + 6_000 + dice.below(dice.pick(5_000, period / 4));
  const faults = [
    fault('Redis takes a snapshot', savedAt, 0),
    fault('Redis restarts from its snapshot', crashAt, dice.below(dice.pick(300, 10_000))),
    fault('is added', crashAt + MINUTE + dice.below(period / 4), 0, skews.length),
  ];
  const isReminder = scheduler === 'cron' && dice.chance(0.4);
  if (scheduler === 'cron' && dice.chance(0.6))
    return withHostCrash(isReminder ? asAdded(plan, tick) : plan, tick, dice);
  return adding({ ...(isReminder ? asAdded(plan, tick) : plan), works }, faults);
}

/** A job has the default `catchUp`. Around its tick, Redis crashes together with all of its replicas, some, or none. */
function withHostCrash(plan: Plan, tick: number, dice: Dice): Plan {
  const { catchUp: _own, onInterrupted: _needsCatchUp, minHold: _limitsReminders, ...options } = plan.options;
  const works = dice.times(STORM_TICKS, (): Work => ({ ...QUICK, ms: dice.pick(QUICK.ms, 4_000) }));

  const crashAt = tick + dice.pick(-dice.below(1_000), dice.below(300), dice.below(10_000), dice.below(10_000));
  const restart = dice.pick<FaultKind>('Redis restarts from its snapshot', 'Redis restarts empty');
  const deaths = plan.skews.map((_, slot) => fault('dies', crashAt, dice.below(20_000), slot));
  return adding({ ...plan, options, works }, [
    fault('Redis takes a snapshot', tick - 1_200, 0),
    fault(restart, crashAt, dice.below(dice.pick(300, 10_000))),
    ...deaths.filter(() => dice.chance(0.7)),
  ]);
}

/** Redis restarts during a long run, or between the ticks of a frequent job. Most restarts lose data. */
export function withRestarts(ordinary: Plan, dice: Dice): Plan {
  const isFrequent = dice.chance(0.6);
  const period = isFrequent ? dice.pick(1_000, 1_000, 2_000) : dice.pick(5_000, 20_000);
  const base = healthy(ordinary, dice, period, dice.pick<Plan['scheduler']>('cron', 'cron', 'interval', 'date'));
  const skews = base.skews.map((skew) => (isFrequent ? skew % 50 : skew * dice.pick(1, 2)));

  const ms = isFrequent ? dice.pick(QUICK.ms, 0.3 * period) : 4_000 + dice.below(2 * period);
  const works = dice.times(3 * STORM_TICKS, (): Work => ({ ...QUICK, ms }));

  const at = dice.below(isFrequent ? period : dice.pick(1_000, ms));
  const kind = dice.pick<FaultKind>('Redis is down', 'Redis restarts empty', 'Redis restarts from its snapshot');
  const faults = [
    fault('Redis takes a snapshot', Math.max(-1_200, at - dice.below(period)), 0),
    fault(kind, at, dice.below(dice.pick(300, 300, 2_000))),
    ...(dice.chance(0.15) ? [fault('Redis restarts empty', at + dice.below(5_000), dice.below(300))] : []),
  ];
  return adding({ ...base, servers: 1, idleJobs: 0, skews, works }, faults);
}

// Building blocks for the plans above

/** The base plan of an incident: a cron or interval job, clocks that nearly agree, and few other faults. */
function healthy(
  ordinary: Plan,
  dice: Dice,
  period: number,
  scheduler = dice.pick<Plan['scheduler']>('cron', 'interval'),
): Plan {
  const isCron = scheduler === 'cron';
  const catchUp = dice.pick(0, undefined, period * 0.2, period * 0.9, period * 0.9, period * 3);
  const options: Plan['options'] = {
    ...(catchUp !== undefined && { catchUp }),
    ...((catchUp ?? 0) > 0 && dice.chance(0.4) && { onInterrupted: 'repeat' as const }),
    ...(dice.chance(0.5) && { ttl: dice.pick(5_000, 10_000) }),
    ...(isCron && dice.chance(0.4) && { minHold: 5_000 }),
  };

  const skews = ordinary.skews.map((skew) => skew % 1_000);
  const at = dice.below(STORM_TICKS * period);
  const extra = fault(dice.pick(...EXTRA_FAULTS), at, dice.below(10_000), dice.below(skews.length));

  // Performance: a quorum or many idle jobs multiply the Redis commands, so only plans with short periods get them.
  return {
    ...{ ...ordinary, scheduler, period, options, skews, works: [] },
    faults: dice.chance(0.3) ? [extra] : [],
    traps: dice.chance(0.25) ? [{ kind: extra.kind, ms: extra.ms, write: dice.below(3 * STORM_TICKS) }] : [],
    isAdded: isCron && dice.chance(0.4),
    waitsForCompletion: isCron && ordinary.waitsForCompletion,
    servers: period <= MINUTE && dice.chance(0.1) ? 3 : 1,
    idleJobs: period <= 4 * MINUTE && dice.chance(0.04) ? dice.pick(49, 70) : dice.pick(0, 0, 0, 1, 3),
  };
}

/** Makes the job come from `addJob()`. A job with a `date` gets no manual calls, since they would add other ticks. */
function asAdded(plan: Plan, date: number | undefined): Plan {
  const fits = ({ kind }: Pick<Fault, 'kind'>): boolean => date === undefined || kind !== 'is called manually';
  return { ...plan, isAdded: true, date, faults: plan.faults.filter(fits), traps: plan.traps.filter(fits) };
}

function laterTick({ period }: Plan, dice: Dice): number {
  return period * (1 + dice.below(STORM_TICKS - 1));
}

function downtimeAt(tick: number, plan: Plan, dice: Dice): Fault {
  return around(tick, dice.pick('all shut down', 'all die'), plan, dice);
}

/** A fault that begins shortly before the tick, and ends after it. */
function around(tick: number, kind: FaultKind, { period }: Plan, dice: Dice): Fault {
  const before = dice.below(5_000);
  return fault(kind, tick - before, before + 1_000 + dice.below(dice.pick(10_000, Math.min(period / 2, 90_000))));
}

function fault(kind: FaultKind, at: number, ms: number, slot = 0): Fault {
  return { at, kind, slot, ms };
}

function adding(plan: Plan, faults: readonly Fault[]): Plan {
  return { ...plan, faults: [...plan.faults, ...faults] };
}
