import { setTimeout as sleep } from 'node:timers/promises';
import type { Effects, Fault } from '../../harness/faults/fault.js';
import { effectsOn } from '../../harness/faults/faults.js';
import { prepareStrike, strike } from '../../harness/faults/strike.js';
import { STAGES, type Steps } from './stages.js';
import { cleanUpSince } from '../../../support/clean-up.js';
import type { Opener, World } from './world.js';

/** How long the old master stays faulty after another server has taken over. */
const TAKEN_OVER_MS = 3_000;

/** What went wrong, by the name of the stage. */
export type Violations = ReadonlyMap<string, string[]>;

/** One app in one stage. `steps` is undefined if the app failed to reach that stage. */
interface StageRun {
  readonly steps: Steps | undefined;
  readonly onError: (error: unknown) => undefined;
}

/** Lets a fault strike all kinds of clients in all stages at once. */
export async function strikeApps(fault: Fault, open: Opener): Promise<Violations> {
  const closeWorld = cleanUpSince();
  try {
    const world = await open(fault);
    const ofFault = effectsOn(world.name, fault);
    const effects = ofFault.isTakenOver === true ? { ...ofFault, lasts: TAKEN_OVER_MS } : ofFault;
    const violations: Violations = new Map(Object.keys(STAGES).map((stage) => [stage, []]));
    await prepareStrike(fault, world);
    const runs = await Promise.all(beginStages(world, effects, violations));

    for (const { steps } of runs) steps?.strike?.();
    const { end } = await strike(fault, world);
    for (const { steps } of runs) steps?.during?.();
    await sleep(effects.lasts);
    if (effects.isTakenOver === true) await Promise.all(runs.map(async ({ steps }) => steps?.beforeReturn?.()));
    await end();
    await world.topology.untilSettled();

    await Promise.all(runs.map(async ({ steps, onError }) => steps?.check().catch(onError)));
    return violations;
  } finally {
    await closeWorld();
  }
}

function beginStages(world: World, fault: Effects, violations: Violations): Promise<StageRun>[] {
  return Object.entries(STAGES).flatMap(([stage, begin]) =>
    world.apps.map(async (app) => {
      const key = `${app.kind.name} ${stage}`;
      const report = (text: string): undefined => void violations.get(stage)?.push(text);
      const onError = (error: unknown): undefined => report(`${key}: ${String(error)}`);
      return { steps: await begin({ world, app, fault, key, report }).catch(onError), onError };
    }),
  );
}
