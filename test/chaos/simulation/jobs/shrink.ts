import { QUICK, toleranceOf, type Plan } from './plan.js';

/** Simplifies a failing plan step by step, for as long as its simulation still fails. */
export async function shrink(plan: Plan, fails: (plan: Plan) => Promise<boolean>): Promise<Plan> {
  for (const simpler of simplerThan(plan)) {
    if (await fails(simpler)) return shrink(simpler, fails);
  }
  return plan;
}

export function describePlan({ works, faults, traps, release, options, ...settings }: Plan): string[] {
  const describeWork = ({ ends, ms, obeysSignal, removal }: Plan['works'][number]): string =>
    `${ends} after ${ms} ms${obeysSignal ? '' : ', and ignores its signal'}` +
    (removal === undefined ? '' : `, and removes its job at ${removal.at} for ${removal.ms} ms`);

  return [
    Object.entries({ ...settings, ...options })
      .map(([name, value]) => `${name} ${String(value)}`)
      .join(', '),
    ...(release === undefined
      ? []
      : [`from ${release.from} to ${release.until ?? 'the end'}: period ${release.period}`]),
    ...works.flatMap((work, index) => (work === QUICK ? [] : [`run ${index} ${describeWork(work)}`])),
    ...faults.map(({ at, slot, kind, ms }) => `at ${at}: r${slot} ${kind}, ${ms} ms`),
    ...traps.map(({ write, kind, ms }) => `at write ${write}: ${kind}, ${ms} ms`),
  ];
}

function* simplerThan(plan: Plan): Generator<Plan> {
  const { faults, traps, works, skews } = plan;

  for (const index of faults.keys()) yield { ...plan, faults: faults.toSpliced(index, 1) };
  for (const index of traps.keys()) yield { ...plan, traps: traps.toSpliced(index, 1) };
  for (const [index, work] of works.entries()) {
    if (work !== QUICK) yield { ...plan, works: works.with(index, QUICK) };
  }

  const last = skews.length - 1;
  if (last > 0) yield { ...plan, skews: skews.slice(0, last), faults: faults.filter(({ slot }) => slot !== last) };
  if (skews.some((skew) => skew !== 0)) yield { ...plan, skews: skews.map(() => 0) };

  if (plan.release !== undefined) yield { ...plan, release: undefined };
  if (plan.idleJobs > 0) yield { ...plan, idleJobs: 0 };
  if (plan.waitsForCompletion) yield { ...plan, waitsForCompletion: false };
  if (plan.scheduler === 'recipe' || plan.scheduler === 'date') yield { ...plan, scheduler: 'cron' };
  yield* withFewerOptions(plan);
}

function* withFewerOptions(plan: Plan): Generator<Plan> {
  const { options } = plan;

  for (const name of Object.keys(options) as (keyof Plan['options'])[]) {
    const { [name]: _left, ...others } = options;
    const isRequired = name === 'catchUp' && options.onInterrupted !== undefined;
    if (!isRequired && toleranceOf(others) >= toleranceOf(options)) yield { ...plan, options: others };
  }
}
