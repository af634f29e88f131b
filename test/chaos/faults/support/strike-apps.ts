import { setTimeout as sleep } from 'node:timers/promises';
import type { Effects, Fault } from '../../harness/faults/fault.js';
import { effectsOn } from '../../harness/faults/faults.js';
import { strike } from '../../harness/faults/strike.js';
import { sceneOf, type Findings } from './scene.js';
import { STAGES, type Steps } from './stages.js';
import type { RedisNode } from '../../harness/servers/redis-node.js';
import { cleanUpSince } from '../../../support/clean-up.js';
import { watchDelay } from '../../../support/delay.js';
import type { Opener, World } from './world.js';

/** After a longer delay, a lease may have ended before its renewal, or a command may have timed out. */
const BEARABLE_MS = 100;
/** How long the fault of the old master lasts after another server has taken over. */
const TAKEN_OVER_MS = 3_000;

export interface Outcome {
  readonly findings: ReadonlyMap<string, Findings>;
  /** Whether the machine or the server was too slow, or the fault lasted much longer than planned. */
  readonly isSlow: boolean;
}

interface Part {
  readonly name: string;
  readonly findings: Findings;
  readonly steps: Steps | undefined;
}

/** Lets a fault strike apps in every stage, with all times multiplied by `scale`. */
export async function strikeApps(fault: Fault, scale: number, open: Opener): Promise<Outcome> {
  const closeWorld = cleanUpSince();
  try {
    const world = await open(scale, fault);
    const ofFault = effectsOn(world.name, fault);
    const effects = ofFault.isTakenOver === true ? { ...ofFault, lasts: TAKEN_OVER_MS } : ofFault;
    const findings = new Map<string, Findings>(Object.keys(STAGES).map((stage) => [stage, { wrong: [], late: [] }]));
    const { nodes } = world.topology;
    let longest = 0;
    /** Does a part of the work, and measures the delay of the machine and of these servers meanwhile. */
    const measure = async <T>(servers: readonly RedisNode[], work: () => Promise<T>): Promise<T> => {
      const delay = watchDelay(...servers.map(({ url }) => url));
      const result = await work();
      longest = Math.max(longest, delay.longest);
      delay.stop();
      return result;
    };
    const parts = await measure(nodes, () => Promise.all(everywhere(world, effects, findings)));
    const lasts = world.scaled(effects.lasts);
    const begin = performance.now();
    for (const { steps } of parts) steps?.strike?.();
    const { servers, end } = await strike(fault, world);
    const halted = fault.haltsServer === true ? servers : [];
    await measure(
      nodes.filter((node) => !halted.includes(node)),
      async () => {
        for (const { steps } of parts) steps?.during?.();
        await sleep(lasts);
        await end();
        await world.topology.untilSettled();
      },
    );
    const overran = performance.now() - begin - lasts;
    await measure(nodes, () => Promise.all(parts.map(check)));
    return { findings, isSlow: Math.max(longest, overran) > world.scaled(BEARABLE_MS) };
  } finally {
    await closeWorld();
  }
}

async function check({ name, steps, findings: { wrong } }: Part): Promise<void> {
  await steps?.check().catch((error: unknown) => void wrong.push(`${name}: ${String(error)}`));
}

function everywhere(world: World, fault: Effects, findings: ReadonlyMap<string, Findings>): Promise<Part>[] {
  return Object.entries(STAGES).flatMap(([stage, begin]) =>
    world.apps.map(async (app) => {
      const found = findings.get(stage) as Findings;
      const key = `${app.kind.name} ${stage}`;
      // On a slow machine, a lease may end before all apps have reached their stage.
      const steps = await begin(sceneOf({ world, app, fault, key }, found)).catch(
        (error: unknown) => void found.late.push(`${key} did not begin: ${String(error)}`),
      );
      return { name: key, findings: found, steps };
    }),
  );
}
