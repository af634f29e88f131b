import { availableParallelism } from 'node:os';
import { ROOT } from '../simulation/mutant.js';
import { simulate } from '../simulation/simulate.js';
import { npmCommand } from '../../support/command-line.js';
import { count, countsOf, timeUntil, type Part, type Plan } from './part.js';

const KINDS: Readonly<Record<string, readonly string[]>> = {
  mixed: [],
  sharing: ['--kind', 'single', '--sharing', '0.7'],
  'hand-offs': ['--kind', 'single', '--hand-offs', '0.3'],
  leaders: ['--kind', 'single', '--leaders', '1'],
  'several keys': ['--kind', 'single', '--several', '0.5'],
  quorum: ['--kind', 'quorum'],
  jobs: ['--kind', 'jobs'],
};

const LONGEST_SLICE_MS = 60_000;
/** How long the last world of a slice may take. A slice that needs longer hangs. */
const LAST_WORLD_MS = 60_000;
/** The last slices end this long before the deadline, so that their last worlds can finish. */
const RESERVE_MS = 15_000;
/** More than a slice can simulate, so no two slices have a seed in common. */
const SEEDS_PER_SLICE = 100_000;

/** Simulates each kind of world in slices of time, on all cores, until the deadline. */
export async function runSimulation(plan: Plan): Promise<void> {
  const kinds = Object.entries(KINDS).map(([name, options]) => ({
    options,
    part: plan.addPart(`simulation, ${name}`, ['worlds', 'locks']),
  }));
  const lanes = availableParallelism();
  const endsAt = plan.deadline - RESERVE_MS;

  // Each kind gets the same number of slices.
  const msPerKind = (timeUntil(endsAt) * lanes) / kinds.length;
  const rounds = Math.ceil(Math.max(msPerKind / LONGEST_SLICE_MS, msPerKind / timeUntil(endsAt)) || 0);
  const slices = Array.from({ length: rounds }, () => kinds).flat();
  const sliceMs = timeUntil(endsAt) / Math.ceil(slices.length / lanes);

  let from = plan.seed;
  const work = async (): Promise<void> => {
    for (let slice = slices.shift(); slice !== undefined && timeUntil(endsAt) > 0; slice = slices.shift()) {
      const seconds = (Math.min(sliceMs, timeUntil(endsAt)) / 1_000).toFixed(1);
      const range = ['--from', String(from), '--seeds', String(SEEDS_PER_SLICE), '--seconds', seconds];
      from += SEEDS_PER_SLICE;

      const timeoutMs = Math.min(sliceMs + LAST_WORLD_MS, timeUntil(plan.deadline));
      await runSlice(slice.part, [...slice.options, ...range], timeoutMs);
      plan.log(`${slice.part.name}: ${countsOf(slice.part)}, ${slice.part.problems.length} findings`);
    }
  };
  await Promise.all(Array.from({ length: lanes }, work));
}

async function runSlice(part: Part, options: readonly string[], timeoutMs: number): Promise<void> {
  try {
    const { worlds, granted, finding } = await simulate(options, { cwd: ROOT, timeoutMs });
    count(part, 'worlds', worlds);
    count(part, 'locks', granted);
    if (finding !== undefined) {
      part.problems.push({ what: `${finding.invariant}: ${finding.what}`, replay: finding.replay });
    }
  } catch (error) {
    part.problems.push({ what: (error as Error).message, replay: npmCommand('test:simulate', options) });
  }
}
