// Checks `npm start` as users run it, in a copy of the sources, and sells the stock under `@WithLock()`.
//   --all    also `npm start` and `npm test` with each Redis server that they can download, and with none
import assert from 'node:assert';
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, delimiter, join } from 'node:path';
import { parseArgs } from 'node:util';
import { CONDA_FORGE } from '../../tools/redis-server/conda-forge.ts';
import { DEBIAN_PACKAGE } from '../../tools/redis-server/debian-package.ts';
import { howToInstallRedis } from '../../tools/redis-server/install-redis.ts';
import { findOnPath } from '../../tools/redis-server/programs.ts';
import { requireRedisServer } from '../../tools/redis-server/provide-redis-server.ts';
import { Report } from '../package/report.mjs';
import { eventually } from '../support/eventually.ts';
import { isAlive } from '../support/is-alive.ts';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { startSample } from '../support/sample-process.ts';
import { only, postTo, salesOf } from '../support/sample-sales.ts';
import { openEvents } from '../support/server-sent-events.ts';

const ROOT = join(import.meta.dirname, '../..');
const COPIED = [
  'lib',
  'sample',
  'test',
  'tools/redis-server',
  'tools/typescript',
  'jest.config.js',
  'nest-cli.json',
  'package.json',
  'tsconfig.json',
  'tsconfig.build.json',
];
const SERVERS = ['redis-server', 'valkey-server'];
const SOURCES = [DEBIAN_PACKAGE, CONDA_FORGE];
const SPEC = 'test/stores/redis-keys.spec.ts';

/** Copies the sources, and makes the copy the working directory. The copy has its own `dist` and its own cache. */
function enterCopy() {
  const copy = join(scratch, 'checkout');
  mkdirSync(copy);
  const filter = (path) => basename(path) !== 'node_modules';
  for (const name of COPIED) cpSync(join(ROOT, name), join(copy, name), { recursive: true, filter });
  symlinkSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'));
  process.chdir(copy);
}

/** Empties the cache, and returns the variables of a machine with no Redis server and only these download sources. */
function machineWith(...sources) {
  rmSync('.cache', { recursive: true, force: true });
  const hidden = [...SERVERS, ...SOURCES.filter((source) => !sources.includes(source)).flatMap(({ tools }) => tools)];
  const folders = process.env.PATH.split(delimiter).filter((folder) => folder !== '');
  return { PATH: folders.map((folder) => without(hidden, folder)).join(delimiter), REDIS_SERVER_BIN: undefined };
}

function without(hidden, folder) {
  if (!hidden.some((name) => existsSync(join(folder, name)))) return folder;

  const copy = mkdtempSync(join(scratch, 'path-'));
  const others = readdirSync(folder).filter((name) => !hidden.includes(name));
  for (const name of others) symlinkSync(join(folder, name), join(copy, name));
  return copy;
}

function checkTests(variables, exitCode, text) {
  const env = { ...process.env, NO_COLOR: '1', ...variables };
  const { status, stdout, stderr } = spawnSync('npm', ['test', '--', '--runInBand', SPEC], {
    env,
    encoding: 'utf8',
  });
  const output = stdout + stderr;
  assert.equal(status, exitCode, output);
  assert.ok(output.includes(text), `It does not print "${text}":\n${output}`);
}

/** @param texts - what the sample must print. */
async function checkSample(variables, shops, ...texts) {
  const sample = await startSample({ PORT: undefined, ...variables }, 'npm start');
  try {
    console.log(sample.output().trim());
    for (const text of texts) assert.ok(sample.output().includes(text), `It does not print "${text}".`);
    assert.equal(sample.shopPids.length, shops, `The shop does not run as ${shops} processes.`);
    await answers(sample.url);
    await checkSale(sample.url);
    void sample.stop('SIGTERM');
    await eventually(() => hasEnded(sample), HANG_TIMEOUT_MS).catch(() => assert.fail('It did not end after SIGTERM.'));
    await assert.rejects(fetch(sample.url), 'It has ended, but something still answers at its address.');
  } finally {
    await sample.stop('SIGKILL');
  }
}

/** npm exits before the shop processes do, so its exit does not show that the sample has ended. */
function hasEnded(sample) {
  return sample.output().includes('Closed.') && !sample.shopPids.some(isAlive);
}

async function answers(url) {
  const reply = await fetch(url, { signal: AbortSignal.timeout(HANG_TIMEOUT_MS) });
  console.log(`${url} answers ${reply.status} ${reply.headers.get('content-type')}`);
  assert.ok(reply.ok, `It answers ${reply.status}.`);
}

/** Runs a sale with the lock. Even if a slow machine lets a lease expire, the fencing token keeps the count exact. */
async function checkSale(url) {
  const page = await openEvents(`${url}/events`);
  try {
    assert.equal((await postTo(`${url}/sales/locked`)).status, 204);
    const sale = await eventually(() => salesOf(page)[0], HANG_TIMEOUT_MS);

    const { delivered, sold, stock } = only(sale, 'ledger').at(-1).ledger;
    assert.deepStrictEqual({ delivered, sold, stock }, { delivered: 10, sold: 10, stock: 0 });
  } finally {
    page.close();
  }
}

const { values: options } = parseArgs({ options: { all: { type: 'boolean' } } });
const report = new Report();
const scratch = mkdtempSync(join(tmpdir(), 'sample-'));
process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1));

// Finds the server before entering the copy. The copy's cache is empty, so it would download the server again.
const server = requireRedisServer();
enterCopy();

await report.check('npm start', () => checkSample({ REDIS_SERVER_BIN: server }, 2, 'private Redis'));
if (options.all) {
  await checkDownloads();
  await checkWithoutServer();
}
console.log(report.summary);
process.exitCode = report.failed === 0 ? 0 : 1;

async function checkDownloads() {
  const usable = SOURCES.filter(({ tools }) => findOnPath(tools, process.env) !== undefined);
  console.log(`This machine can download: ${usable.map(({ description }) => description).join(', ') || 'nothing'}.`);
  for (const source of usable) {
    const machine = machineWith(source);
    const binary = join('.cache/redis', source.name, source.binary);
    await report.check(`npm start, with ${source.description}`, () => checkSample(machine, 2, 'Downloading', binary));
    await report.check(`npm test, with ${source.description}`, () => checkTests(machine, 0, binary));
  }
}

async function checkWithoutServer() {
  const bare = machineWith();
  await report.check('npm start, without a server', () => checkSample(bare, 1, 'in memory', howToInstallRedis()));
  await report.check('npm test, without a server', () => checkTests(bare, 1, howToInstallRedis()));
}
