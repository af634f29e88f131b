// Counts the work for one lock: function calls, allocated bytes and instructions. Unlike times, counts repeat on a busy
// machine. `npm run bench:counts -- --help` lists the options.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Agent, get } from 'node:http';
import { basename } from 'node:path';
import { text } from 'node:stream/consumers';
import { table } from '../../../test/support/markdown.mjs';
import { readOptions } from '../../../test/support/options.mjs';
import { installClones, prepare, startServer } from '../prepare.mjs';
import { Worker } from '../worker-process.mjs';
import { instructionsOf, startCounting, underCallgrind } from './callgrind.mjs';
import { SCENES } from './scenes.mjs';

/** Each measure has its own processes, because counting one thing adds to the others. */
const MEASURES = {
  calls: { title: 'Calls in the package', count: countCalls },
  bytes: { title: 'Allocated bytes', count: countBytes },
  app: { title: 'Instructions in the app', count: countInApp },
  redis: { title: 'Instructions in Redis', count: countInRedis },
};

/** Timers and late compilations only ever add work, so the batch with the lowest count is the one that is reported. */
const BATCHES = 3;
const RUNS_PER_BATCH = 1_000;
/** Under Callgrind, an app takes a minute to start on a busy machine. */
const LIMIT_MS = 600_000;
/**
 * Without `--predictable`, V8's threads and hash seeds differ from process to process. Its optimizers are off, because what
 * they have compiled depends on the timing: with them, two equal builds differed by up to 10 %.
 */
const REPEATABLE = ['--predictable', '--no-maglev', '--no-turbofan', '--initial-old-space-size=1000'];

const namesOf = (things) => ({ takes: 'NAMES', names: Object.keys(things), default: Object.keys(things).join(',') });
const options = readOptions({
  scenes: namesOf(SCENES),
  measures: namesOf(MEASURES),
  before: { takes: 'FOLDER', multiple: true, help: 'also counts a built clone of this package; can be repeated' },
  functions: { help: 'lists the calls of each function' },
  'no-build': { help: 'uses the package as it was built last' },
});

const agent = new Agent({ keepAlive: true });

/**
 * Starts Redis and an app, and ends them after `use`. `use` gets both, and a function that runs the scene. By default the
 * young generation is small, so that each batch has about the same number of garbage collections.
 */
async function withApp({ name, scene, measure }, { binary, execPath, youngMb = 1 }, use) {
  const { route, size = 1 } = SCENES[scene];
  const redis = await startServer({ binary, settings: ['hz 1', 'dynamic-hz no'] });
  const flags = [...REPEATABLE, `--min-semi-space-size=${youngMb}`, `--max-semi-space-size=${youngMb}`];
  const app = new Worker('counts/app.mjs', [name, redis.url, measure], {
    execPath,
    flags,
    limitMs: LIMIT_MS,
  });
  let nextId = 100_000;

  /** One run follows the other, so that the commands are never batched. Resolves with the number of runs. */
  async function run(weight) {
    const times = Math.ceil(weight / size);
    const firstId = nextId;
    nextId += times;
    if (route === undefined) await app.ask('call', { scene, firstId, times });
    else await request(`${await app.ask('url')}/${route}`, firstId, times);
    return times;
  }

  try {
    await app.ready;
    return await use({ app, redis, run });
  } finally {
    app.kill();
    await redis.stop();
  }
}

async function request(url, firstId, times) {
  for (let id = firstId; id < firstId + times; id += 1) {
    const [response] = await once(get(`${url}/${id}`, { agent }), 'response');
    if ((await text(response)) !== String(id)) throw new Error(`${url} responds with ${response.statusCode}`);
  }
}

/** Warms up with one batch, and resolves with how much the counter then grows in one run. */
async function growthOf(readCounter, run) {
  await run(RUNS_PER_BATCH);

  const growths = [];
  let count = await readCounter();
  for (let batch = 0; batch < BATCHES; batch += 1) {
    const times = await run(RUNS_PER_BATCH);
    const before = count;
    count = await readCounter();
    growths.push((count - before) / times);
  }
  return Math.min(...growths);
}

function countCalls(subject) {
  return withApp(subject, {}, async ({ app, run }) => {
    await run(RUNS_PER_BATCH);
    await app.ask('calls');
    const times = await run(RUNS_PER_BATCH);
    const functions = await app.ask('calls');

    if (options.functions) listFunctions(functions, times);
    return functions.reduce((sum, { count }) => sum + count, 0) / times;
  });
}

function listFunctions(functions, times) {
  for (const { url, functionName, startOffset, count } of functions.filter((each) => each.count >= times / 2)) {
    const line = readFileSync(new URL(url), 'utf8').slice(0, startOffset).split('\n').length;
    console.error(`${String(Math.round(count / times)).padStart(6)}  ${basename(url)}:${line}  ${functionName}`);
  }
}

function countBytes(subject) {
  // V8 counts an object again when the garbage collector moves it. A large young generation makes that rare.
  return withApp(subject, { youngMb: 64 }, ({ app, run }) => growthOf(() => app.ask('bytes'), run));
}

function countInApp(subject) {
  return withApp(subject, { execPath: underCallgrind(process.execPath, 'node') }, async ({ app, run }) => {
    await startCounting(app.pid);
    return growthOf(() => instructionsOf(app.pid), run);
  });
}

async function countInRedis(subject) {
  const { requireRedisServer } = await import('../../redis-server/provide-redis-server.ts');
  return withApp(subject, { binary: underCallgrind(requireRedisServer(), 'redis-server') }, async ({ redis, run }) => {
    await startCounting(redis.pid);
    return growthOf(() => instructionsOf(redis.pid), run);
  });
}

prepare({ build: !options['no-build'], needsRivals: true });
const builds = [{ folder: 'this build', name: 'nestjs-redis-lock' }, ...installClones(options.before)];

const rows = [];
for (const scene of options.scenes) {
  for (const { folder, name } of builds) {
    console.error(`${SCENES[scene].title}, ${folder}`);
    const counts = [];
    for (const measure of options.measures) counts.push(await MEASURES[measure].count({ name, scene, measure }));
    rows.push([SCENES[scene].title, folder, ...counts.map((count) => Math.round(count).toLocaleString('en'))]);
  }
}
agent.destroy();

const titles = options.measures.map((measure) => MEASURES[measure].title);
console.log(table(`ll${'r'.repeat(titles.length)}`, ['Scene', 'Build', ...titles], rows));
