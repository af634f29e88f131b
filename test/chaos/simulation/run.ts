import { inspect, parseArgs } from 'node:util';
import { npmCommand, readNumber, rejectOptions } from '../../support/command-line.js';
import { Digest, recordEvents } from './digest.js';
import { JobSimulation } from './jobs/job-simulation.js';
import { JOB_WEATHERS } from './jobs/job-weather.js';
import { QUORUM_WEATHERS, quorumStormOf } from './quorum/quorum-weather.js';
import { QuorumWorld } from './quorum/quorum-world.js';
import type { Finding, SimulationResult } from './simulate.js';
import { Trace, type Log } from './trace.js';
import type { Invariant, Violation } from './watchers/watched.js';
import { withTransactions } from './world/weather.js';
import { TARGETED_WEATHERS, weatherOf, WEATHERS } from './world/weathers.js';
import { World, type WorldOptions } from './world/world.js';

const DEFAULT_PERMITS = '2,3,5,Infinity';

/** Simulates worlds. Stops at the first violation, and prints the command that replays its world. */
const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '20000' },
    from: { type: 'string' },
    /** Prints each seed with its world's hash. If a code change keeps the hashes, these worlds behave as before. */
    digest: { type: 'boolean', default: false },
    /** Only stops at a violation of this invariant. Needs `--json`, whose result lists the other violated ones. */
    invariant: { type: 'string' },
    trace: { type: 'boolean', default: false },
    /** If a job world fails, drops the parts of its plan that are not needed to reproduce the failure. */
    shrink: { type: 'boolean', default: false },
    /** `single`: one server or a Cluster. `quorum`: independent servers. `all`: both. `jobs`: scheduled jobs. */
    kind: { type: 'string', default: 'all' },
    /** Only runs worlds with this weather (fault profile). */
    weather: { type: 'string' },
    /** How often callers share a key, from 0 to 1. This and the next options only apply to worlds without a quorum. */
    sharing: { type: 'string' },
    /** The `permits` values that callers of a shared key pick from. `Infinity` stands for a reader. */
    permits: { type: 'string', default: DEFAULT_PERMITS },
    /** How often callers hand their locks off, from 0 to 1. */
    'hand-offs': { type: 'string' },
    /** How many callers of `lead()` each process has. */
    leaders: { type: 'string' },
    /** How often callers want several keys, from 0 to 1. */
    several: { type: 'string' },
    /** How many callers with inner calls, second spellings and transactions each process has. */
    nesting: { type: 'string' },
    /** Replaces the usual callers of each process with this many whose transactions deadlock. Also on a quorum. */
    transactions: { type: 'string' },
    json: { type: 'boolean', default: false },
  },
});

const hasJobs = values.kind === 'jobs';
const LOCK_WEATHERS = [...WEATHERS, ...TARGETED_WEATHERS, ...QUORUM_WEATHERS].map(({ name }) => name);
const ALL_WEATHERS: readonly string[] = hasJobs ? JOB_WEATHERS : LOCK_WEATHERS;
const KINDS = ['all', 'single', 'quorum', 'jobs'];
if (values.weather !== undefined && !ALL_WEATHERS.includes(values.weather)) {
  rejectOptions(`There is no weather "${values.weather}". The weathers are:`, ALL_WEATHERS);
}
if (!KINDS.includes(values.kind)) rejectOptions(`There is no kind "${values.kind}". The kinds are:`, KINDS);
if (values.invariant !== undefined && !values.json) rejectOptions('--invariant needs --json.');
if (values.shrink && !hasJobs) rejectOptions('--shrink needs --kind jobs.');

// Performance: each failed command creates errors, and capturing their stacks would take a tenth of the run time.
if (hasJobs && !values.trace) Error.stackTraceLimit = 0;

const permits = values.permits.split(',').map((text) => readNumber('permits', text, 1));
const given: WorldOptions = {
  ...(values.sharing !== undefined && { sharing: { chance: readNumber('sharing', values.sharing), permits } }),
  ...(values['hand-offs'] !== undefined && { handOffs: readNumber('hand-offs', values['hand-offs']) }),
  ...(values.leaders !== undefined && { leaders: readNumber('leaders', values.leaders) }),
  ...(values.several !== undefined && { several: readNumber('several', values.several) }),
  ...(values.nesting !== undefined && { nesting: readNumber('nesting', values.nesting) }),
};
const transactions = values.transactions === undefined ? undefined : readNumber('transactions', values.transactions, 1);
/** Digests are compared between runs, so they always begin at the same seed. */
const from = readNumber('from', values.from ?? String(values.digest ? 1 : Date.now() % 1_000_000));
const count = readNumber('seeds', values.seeds, 1);
const named = [...WEATHERS, ...TARGETED_WEATHERS].find(({ name }) => name === values.weather);

// The three `…_EVERY` constants share no factor with the number of weathers, so the seeds reach every combination.
/** One world in this many has a quorum. Such a world costs as much as ten others. */
const QUORUM_EVERY = 41;
/** One world in this many has one of `TARGETED_WEATHERS`. */
const TARGETED_EVERY = 6;
/** With general weathers, each entry of `USES` applies to one world in this many. The rest get no extra workload. */
const USES_EVERY = 11;
const SHARING: WorldOptions = { sharing: { chance: 0.7, permits } };
const USES = [
  SHARING,
  SHARING,
  { leaders: 1 },
  { handOffs: 0.3 },
  { several: 0.5 },
  { nesting: 1 },
  { nesting: 2 },
  { nesting: 2 },
];

function isQuorum(seed: number): boolean {
  if (values.kind !== 'all') return values.kind === 'quorum';
  return values.weather === undefined ? seed % QUORUM_EVERY === 0 : named === undefined;
}

/** The seed decides whatever the command line leaves open. */
function optionsFor(seed: number): WorldOptions {
  if (named !== undefined || values.kind !== 'all') return { weather: named, ...given };
  if (seed % TARGETED_EVERY > 0) return { ...USES[seed % USES_EVERY], ...given };
  return { weather: TARGETED_WEATHERS[(seed / TARGETED_EVERY) % TARGETED_WEATHERS.length], ...given };
}

function replayOf(seed: number): string {
  const options = ['weather', 'sharing', 'hand-offs', 'leaders', 'several', 'nesting', 'transactions'] as const;
  const choices = options.flatMap((option) => {
    const value = values[option];
    return value === undefined ? [] : [`--${option}`, value];
  });
  if (values.kind !== 'all') choices.push('--kind', values.kind);
  if (values.permits !== DEFAULT_PERMITS) choices.push('--permits', values.permits);
  return npmCommand('test:simulate', [
    ...choices,
    '--seeds',
    '1',
    '--trace',
    ...(hasJobs ? ['--shrink'] : []),
    '--from',
    String(seed),
  ]);
}

let unhandled: unknown;
const onUnhandled = (reason: unknown): unknown => (unhandled ??= reason);
process.on('unhandledRejection', onUnhandled);

type AnyWorld = World | QuorumWorld | JobSimulation;

function worldOf(seed: number, logTo: (() => Log) | undefined): AnyWorld {
  if (hasJobs) return new JobSimulation(seed, { log: logTo?.(), shrinks: values.shrink });
  if (transactions === undefined)
    return isQuorum(seed) ? new QuorumWorld(seed, logTo) : new World(seed, logTo, optionsFor(seed));

  if (isQuorum(seed)) return new QuorumWorld(seed, logTo, withTransactions(quorumStormOf(seed), transactions));
  return new World(seed, logTo, { ...given, weather: withTransactions(named ?? weatherOf(seed), transactions) });
}

async function findViolation(world: AnyWorld): Promise<Violation | undefined> {
  unhandled = undefined;
  // An error in an abort listener is an uncaught exception. Only catch those while a world runs, so others still crash.
  process.on('uncaughtException', onUnhandled);
  const violation = await world.live().finally(async () => {
    // Node only reports unhandled rejections and uncaught exceptions on the next turn of the event loop.
    await new Promise((resolve) => setImmediate(resolve));
    process.off('uncaughtException', onUnhandled);
  });
  if (unhandled !== undefined) return { invariant: 'no crash', what: `unhandled error: ${inspect(unhandled)}` };
  return world.watcher.violations.find(({ invariant }) => invariant === values.invariant) ?? violation;
}

let digest: Digest | undefined;
if (values.digest) recordEvents(() => digest);

const begin = performance.now();
let granted = 0;
let victims = 0;
let refusedCommits = 0;
/** How many worlds have run. With `--weather`, seeds that lead to another weather are skipped. */
let worlds = 0;
const passedOver = new Set<Invariant>();
let finding: Finding | undefined;

for (let seed = from; seed < from + count && finding === undefined; seed += 1) {
  digest = undefined;
  const trace = new Trace(() => world.time.now());
  const logTo = values.trace ? () => trace.log : undefined;
  const world: AnyWorld = worldOf(seed, logTo);
  if (values.weather !== undefined && values.weather !== world.weather.name) continue;

  if (values.digest) digest = new Digest(() => world.time.now());
  const violation = await findViolation(world);
  worlds += 1;
  granted += world.watcher.granted;
  if (world instanceof JobSimulation) digest?.add('history', world.history);
  else {
    victims += world.deadlocks.victims;
    refusedCommits += world.commits.refusals;
  }
  if (digest !== undefined) console.log(`${seed} ${digest.finish()}`);
  if (violation === undefined) continue;

  if (values.invariant !== undefined && values.invariant !== violation.invariant) {
    passedOver.add(violation.invariant);
    continue;
  }
  for (const line of trace.lines) console.log(line);
  finding = { ...violation, seed, weather: world.weather.name, replay: replayOf(seed) };
}

if (worlds === 0) {
  rejectOptions(`No world from seed ${from} has the weather "${values.weather}". Use more --seeds, and no --kind.`);
}

if (values.json) {
  console.log(JSON.stringify({ worlds, granted, passedOver: [...passedOver], finding } satisfies SimulationResult));
} else if (finding === undefined) {
  const seconds = ((performance.now() - begin) / 1_000).toFixed(1);
  // With `--digest`, print to stderr, so that the duration does not show up in a diff of two runs.
  const print = values.digest ? console.error : console.log;
  const refusals = transactions === undefined ? '' : `${victims} victims, ${refusedCommits} refused commits, `;
  print(
    `${worlds} worlds from seed ${from} of ${ALL_WEATHERS.length} kinds, ${granted} ${hasJobs ? 'runs' : 'locks'}, ${refusals}${seconds} s: nothing went wrong`,
  );
} else {
  const { seed, weather, invariant, what, replay } = finding;
  console.log(`\nseed ${seed} (${weather}): ${invariant}: ${what}\nreplay: ${replay}`);
}
// `process.exit()` would cut off a long trace that goes into a pipe.
process.exitCode = finding === undefined ? 0 : 1;
