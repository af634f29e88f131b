import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runBounded, type BoundedRun, type Ending } from '../../support/run-bounded.js';
import type { Mutation, SimulatedMutation, SpecMutation } from './mutation.js';
import { simulate } from '../simulation/simulate.js';

export const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const PARTS = ['lib', 'test/chaos/simulation', 'test/support', 'tools/typescript', 'package.json', 'tsconfig.json'];
/** The extra paths to copy if a spec has to find the mutation: Jest's config, its Redis launcher and the unit specs. */
const FOR_SPECS = ['jest.config.js', 'test/all.config.js', 'tools/redis-server', 'test/unit'];

const DEFAULT_SEEDS = 900;

export interface Search {
  readonly timeoutMs: number;
  /** How many seeds to try. Default: the mutation's `worlds`, or else 900. */
  readonly seeds?: number | undefined;
  /** The first seed to try. Default: the mutation's `firstSeed`, or else 1. */
  readonly from?: number | undefined;
}

export interface Verdict {
  readonly isFound: boolean;
  /** Where the mistake was found, or why it does not count as found. */
  readonly detail: string;
}

/** Returns the file's text with the mutation applied. Throws unless `find` occurs exactly once. */
export function mutate({ name, file, find, replace }: Mutation): string {
  const text = readFileSync(join(ROOT, 'lib', file), 'utf8');
  const count = text.split(find).length - 1;
  if (count !== 1) {
    throw new Error(`The mutation "${name}" has to match once in lib/${file}, not ${count} times.`);
  }
  return text.replace(find, () => replace);
}

/**
 * Applies the mutation to a copy of `lib`, and runs the invariant or spec that it names. The mutation counts as found
 * if that check fails on the copy and passes on the original.
 */
export async function searchFor(mutation: Mutation, search: Search): Promise<Verdict> {
  const folder = mkdtempSync(join(tmpdir(), 'mutant-'));
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  process.once('exit', remove);

  const endsAt = performance.now() + search.timeoutMs;
  const runIn = (cwd: string): BoundedRun => ({ cwd, timeoutMs: Math.max(0, endsAt - performance.now()) });
  try {
    for (const part of 'spec' in mutation ? [...PARTS, ...FOR_SPECS] : PARTS) {
      cpSync(join(ROOT, part), join(folder, part), { recursive: true });
    }
    symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
    writeFileSync(join(folder, 'lib', mutation.file), mutate(mutation));

    const runs = { mutant: () => runIn(folder), original: () => runIn(ROOT) };
    return await ('spec' in mutation ? searchBySpec(mutation, runs) : searchWorlds(mutation, search, runs));
  } catch (error) {
    return { isFound: false, detail: error instanceof Error ? error.message : String(error) };
  } finally {
    process.off('exit', remove);
    remove();
  }
}

/** For the mutated and the original code, a function that returns the folder to run in and the time that is left. */
type Runs = Readonly<Record<'mutant' | 'original', () => BoundedRun>>;

async function searchWorlds(mutation: SimulatedMutation, search: Search, runs: Runs): Promise<Verdict> {
  const { invariant, weather, options = [] } = mutation;
  const { seeds = mutation.worlds ?? DEFAULT_SEEDS, from = mutation.firstSeed ?? 1 } = search;
  const worldOptions = [
    '--kind',
    kindFor(mutation),
    ...(weather === undefined ? [] : ['--weather', weather]),
    ...options,
  ];

  const { finding, worlds, passedOver } = await simulate(
    [...worldOptions, '--invariant', invariant, '--from', String(from), '--seeds', String(seeds)],
    runs.mutant(),
  );
  if (finding === undefined) {
    const others = passedOver.length === 0 ? '' : ` Other invariants were violated: ${passedOver.join(', ')}.`;
    return { isFound: false, detail: `"${invariant}" held in ${worlds} worlds.${others}` };
  }

  const control = await simulate([...worldOptions, '--from', String(finding.seed), '--seeds', '1'], runs.original());
  if (control.finding !== undefined) {
    return { isFound: false, detail: `The world also fails without the mistake: ${control.finding.replay}` };
  }
  return { isFound: true, detail: `${invariant}, at seed ${finding.seed} after ${worlds} worlds` };
}

/** Picks the kind of simulated world. Single-server worlds are cheaper, but quorum mutations need quorum worlds. */
function kindFor({ file, weather = '' }: SimulatedMutation): string {
  if (file.startsWith('jobs/')) return 'jobs';
  return file.startsWith('locks/stores/quorum/') || weather.startsWith('quorum') ? 'quorum' : 'single';
}

async function searchBySpec({ spec, finding }: SpecMutation, runs: Runs): Promise<Verdict> {
  const mutant = await runSpec(spec, runs.mutant());
  if (!mutant.output.includes(finding)) {
    return { isFound: false, detail: `${spec} does not report "${finding}":\n${mutant.output.slice(-2_000)}` };
  }

  const control = await runSpec(spec, runs.original());
  if (control.code !== 0) return { isFound: false, detail: `${spec} also fails without the mistake.` };
  return { isFound: true, detail: finding };
}

/** Rejects if the spec does not end in time. */
async function runSpec(spec: string, run: BoundedRun): Promise<Ending> {
  const jest = ['--experimental-vm-modules', 'node_modules/jest/bin/jest.js', '--config', 'test/all.config.js'];
  const ending = await runBounded([...jest, '--roots=test', '--runTestsByPath', `test/${spec}`], run);
  if (ending.isTimedOut) throw new Error(`${spec} did not end within ${Math.round(run.timeoutMs / 1_000)} s.`);
  return ending;
}
