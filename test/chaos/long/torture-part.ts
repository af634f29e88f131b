import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from '../simulation/mutant.js';
import { npmCommand } from '../../support/command-line.js';
import { runBounded, WITH_TYPESCRIPT, type Ending } from '../../support/run-bounded.js';
import { LONGEST_OPENING_S, RUN_WITH_ALL_FAULTS_S } from '../torture/report/verdict.js';
import { TOPOLOGIES } from '../torture/topologies/index.mjs';
import { count, countsOf, timeUntil, type Part, type Plan } from './part.js';

/** An earlier version, whose processes have to share a Redis with those of this one. */
const EARLIER_COMMIT = '3e7680b3';

/** The share of the whole run in which faults are played, for all runs together. */
const SHARE = 0.3;
const BUILD_TIMEOUT_MS = 180_000;
/** How long a run may need to build the earlier version, start its servers and wait for the last leases. */
const OVERHEAD_MS = 240_000;

/** Read before the long run changes to a temporary folder of its own, which it removes at its end. */
const HISTORY_FOLDER = tmpdir();

interface Results {
  readonly figures: { readonly locks: number };
  readonly faults: Readonly<Record<string, number>>;
  readonly wrong: readonly string[];
}

/** Runs the torture on each topology. It measures real time, so nothing runs beside it. */
export async function runTorture(plan: Plan): Promise<void> {
  const variants = TOPOLOGIES.map((topology: string) => ({ name: topology, options: ['--topology', topology] }));
  if (spawnSync('git', ['cat-file', '-e', `${EARLIER_COMMIT}^{commit}`], { cwd: ROOT }).status === 0) {
    variants.push({ name: `beside ${EARLIER_COMMIT}`, options: ['--other', EARLIER_COMMIT] });
  } else {
    plan.log(`This clone lacks the commit ${EARLIER_COMMIT}, so no torture runs beside that version.`);
  }
  const runs = variants.map(({ name, options }) => ({
    options,
    part: plan.addPart(`torture, ${name}`, ['locks', 'faults']),
  }));

  plan.log('building the package');
  const timeoutMs = Math.min(BUILD_TIMEOUT_MS, timeUntil(plan.deadline));
  const build = await runBounded(['tools/build.js'], { cwd: ROOT, timeoutMs });
  if (build.code !== 0) {
    plan.addPart('build', []).problems.push({ what: describeFailure(build), replay: 'npm run build' });
    return;
  }

  const seconds = Math.ceil((SHARE * plan.totalMs) / runs.length / 1_000);
  // A run that is long enough goes on until each kind of fault has struck.
  const longestMs = 1_000 * (seconds < RUN_WITH_ALL_FAULTS_S ? seconds : Math.max(seconds, LONGEST_OPENING_S));
  for (const { part, options } of runs) {
    if (timeUntil(plan.deadline) < longestMs) return;

    plan.log(`${part.name}: ${seconds} s of faults`);
    const allOptions = [...options, '--seconds', String(seconds), '--seed', String(plan.seed)];
    await runOnce(part, allOptions, Math.min(longestMs + OVERHEAD_MS, timeUntil(plan.deadline)));
    plan.log(`${part.name}: ${countsOf(part)}, ${part.problems.length} findings`);
  }
}

async function runOnce(part: Part, options: readonly string[], timeoutMs: number): Promise<void> {
  const file = join(tmpdir(), 'torture.json');
  rmSync(file, { force: true });
  const program = [
    ...WITH_TYPESCRIPT,
    'test/chaos/torture/run.mjs',
    '--no-build',
    '--json',
    file,
    '--history',
    HISTORY_FOLDER,
  ];
  const ending = await runBounded([...program, ...options], { cwd: ROOT, timeoutMs });

  const results = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Results) : undefined;
  count(part, 'locks', results?.figures.locks ?? 0);
  for (const times of Object.values(results?.faults ?? {})) count(part, 'faults', times);
  if (ending.code === 0) return;

  // A replay repeats the faults but not their timing, so this output may be the only evidence.
  console.log(ending.output);
  const what = results?.wrong.join('; ') ?? '';
  part.problems.push({
    what: what === '' ? describeFailure(ending) : what,
    replay: npmCommand('test:torture', options),
  });
}

function describeFailure({ isTimedOut, code, output }: Ending): string {
  return `${isTimedOut ? 'It did not end in time' : `It ended with code ${code}`}:\n${output.slice(-1_000)}`;
}
