import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from '../simulation/mutant.js';
import { readOptions } from '../../support/options.mjs';
import { exitOnSignals, GRACE_MS } from '../../support/run-bounded.js';
import { runMutations } from './mutations-part.js';
import { summarize, type Part, type Plan } from './part.js';
import { runSimulation } from './simulation-part.js';
import { runSpecs } from './specs-part.js';
import { runTorture } from './torture-part.js';

/**
 * In this order. The simulation is last, because it can use whatever time is left. `endsBy` is a share of the whole run:
 * a stage that is slow or hangs leaves time for the later ones.
 */
const STAGES = {
  torture: { run: runTorture, endsBy: 0.7 },
  specs: { run: runSpecs, endsBy: 0.8 },
  mutations: { run: runMutations, endsBy: 0.9 },
  simulation: { run: runSimulation, endsBy: 1 },
};
const HEARTBEAT_MS = 60_000;
/** The time to end programs that hang, and to print the summary. */
const CLOSING_MS = GRACE_MS + 2_000;

/** The long proof, in a bounded time. Exits with code 1 after a finding, or if a part did nothing. */
const options = readOptions({
  minutes: { takes: 'NUMBER', default: 30, help: 'the time for everything; all stages need at least 15' },
  only: { takes: 'NAMES', names: Object.keys(STAGES), default: Object.keys(STAGES).join() },
  seed: {
    takes: 'NUMBER',
    help: 'chooses the worlds, the faults, the cases of the random specs and the first mutation',
  },
}) as { minutes: number; only: string[]; seed: number | undefined };

function elapsed(): string {
  const seconds = Math.round(performance.now() / 1_000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`;
}

function describeCommit(): string {
  const git = (...args: string[]): string => {
    const { status, stdout } = spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' });
    return status === 0 ? stdout.trim() : '';
  };
  const commit = git('rev-parse', '--short=8', 'HEAD') || 'unknown';
  return git('status', '--porcelain', '--untracked-files=no') === '' ? commit : `${commit} with uncommitted changes`;
}

const parts: Part[] = [];
const totalMs = options.minutes * 60_000;
const plan: Plan = {
  seed: Math.ceil(options.seed ?? randomInt(1, 1_000_000_000)),
  totalMs,
  deadline: totalMs - CLOSING_MS,
  addPart: (name, counts) => {
    const part = { name, done: Object.fromEntries(counts.map((noun) => [noun, 0])), problems: [] };
    parts.push(part);
    return part;
  },
  log: (text) => console.log(`${elapsed().padStart(6)}  ${text}`),
};
const commit = describeCommit();
const setting = `seed ${plan.seed}, Node ${process.versions.node}, ${availableParallelism()} cores`;

// A program that is killed cannot remove its temporary files, so all of them go into one folder.
const scratch = mkdtempSync(join(tmpdir(), 'long-'));
process.env.TMPDIR = scratch;

// A run that is interrupted or crashes also prints what it has found.
let isComplete = false;
process.once('exit', () => {
  if (!isComplete) plan.addPart('the rest of the run', ['parts']);
  const changed = describeCommit() === commit ? '' : ' (the work tree changed during the run)';
  const { text, hasPassed } = summarize(`\nCommit ${commit}${changed}, ${setting}, ${elapsed()} min`, parts);
  console.log(text);
  process.exitCode = hasPassed ? 0 : 1;
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
});
exitOnSignals();

plan.log(`commit ${commit}, ${setting}, ${options.minutes} minutes`);
setInterval(() => plan.log('still running'), HEARTBEAT_MS).unref();
const stages = Object.entries(STAGES).filter(([name]) => options.only.includes(name));
for (const [index, [, { run, endsBy }]] of stages.entries()) {
  const isLast = index === stages.length - 1;
  await run({ ...plan, deadline: isLast ? plan.deadline : endsBy * plan.deadline });
}
isComplete = true;
// A process that has left its group may still hold a pipe.
process.exit();
