// Measures what idle jobs cost one replica. `npm run bench:jobs -- --help` lists the options.
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readOptions } from '../../../test/support/options.mjs';
import { installClones, prepare, startServer } from '../prepare.mjs';
import { Worker } from '../worker-process.mjs';

const options = readOptions({
  before: {
    takes: 'FOLDER',
    multiple: true,
    help: 'also measures another clone of this package, which has been built',
  },
  seconds: { takes: 'NUMBER', default: 60, help: 'how long each measurement lasts' },
  'no-build': { help: 'uses the package as it was built last' },
});
const { before, seconds } = options;

const JOBS = [10, 1_000, 10_000];
const START_MS = 20_000;
/** V8 goes on sweeping for a while after a collection. */
const SWEEP_MS = 2_000;

prepare({ build: !options['no-build'], needsRivals: false });
const builds = [{ title: 'this one', name: 'nestjs-redis-lock' }];
for (const { folder, name } of installClones(before)) builds.push({ title: basename(folder), name });

async function measure(app) {
  await sleep(SWEEP_MS);
  const start = await app.ask('cpu');
  await sleep(seconds * 1_000);
  const end = await app.ask('cpu');
  const { rss, heap } = await app.ask('memory');

  const cpuMs = (end.user + end.system - start.user - start.system) / 1_000;
  return [(cpuMs / seconds).toFixed(2), (heap / 2 ** 20).toFixed(1), (rss / 2 ** 20).toFixed(0)];
}

async function commandsPerSecond(redis) {
  await redis.command('CONFIG', 'RESETSTAT');
  await sleep(seconds * 1_000);
  const [, count] = /total_commands_processed:(\d+)/u.exec(await redis.command('INFO', 'stats'));
  return (count / seconds).toFixed(1);
}

async function play(jobs, { title, redis, app }) {
  if ((await redis.command('DBSIZE')) < jobs) throw new Error(`${title} has not written the records of its jobs`);

  await app.ask('memory');
  const [commands, up] = await Promise.all([commandsPerSecond(redis), measure(app)]);
  await redis.kill();
  return [jobs, title, commands, ...up, ...(await measure(app))];
}

const printRow = (cells) => console.log(`| ${cells.join(' | ')} |`);
const costs = ['CPU, ms/s', 'heap, MB', 'RSS, MB'];
const head = ['Jobs', 'Build', 'Commands/s', ...costs, ...costs.map((cost) => `Redis down: ${cost}`)];
printRow(head);
printRow(head.map(() => '---'));

// The builds run at the same time, each with its own Redis.
for (const jobs of JOBS) {
  const replicas = [];
  try {
    for (const { title, name } of builds) {
      const redis = await startServer();
      const app = new Worker('idle-jobs/replica.mjs', [name, redis.url, String(jobs)], { flags: ['--expose-gc'] });
      replicas.push({ title, redis, app });
    }
    await Promise.all(replicas.map(({ app }) => app.ready));
    await sleep(START_MS);
    for (const row of await Promise.all(replicas.map((replica) => play(jobs, replica)))) printRow(row);
  } finally {
    for (const { app } of replicas) app.kill();
    await Promise.all(replicas.map(({ redis }) => redis.stop()));
  }
}
