// Runs the specs that use a server on several versions of Redis and Valkey. `--help` lists the options.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { table } from '../../test/support/markdown.mjs';
import { readOptions } from '../../test/support/options.mjs';
import { installServer, SERVERS } from './install-server.mjs';
import { testOn } from './suite.mjs';

const ALL_TESTS = ['test/stores', 'test/app/service'];

/** What can differ between servers: scripts, pub/sub, ACLs, full memory and Cluster commands. Also whole locks across processes. */
const QUICK_TESTS = [
  'test/stores/redis-cluster.spec.ts',
  'test/stores/quorum-store.spec.ts',
  'test/stores/redis-full-memory.spec.ts',
  'test/stores/redis-grants.spec.ts',
  'test/stores/redis-keys.spec.ts',
  'test/stores/redis-missing-permissions.spec.ts',
  'test/stores/redis-reclaim.spec.ts',
  'test/stores/redis-scripts.spec.ts',
  'test/stores/redis-server-state.spec.ts',
  'test/stores/redis-store.spec.ts',
  'test/stores/redis-without-time.long.spec.ts',
  'test/app/service/eviction-policy.spec.ts',
  'test/app/service/exclusion.spec.ts',
  'test/app/service/reclaim.timed.spec.ts',
  'test/app/service/failing-locks/refusals.long.spec.ts',
  'test/app/service/inspect.spec.ts',
  'test/app/service/stored-keys.spec.ts',
  'test/app/service/redis-commands.spec.ts',
];

const CONDA_TITLES = SERVERS.map(titleOf).join(', ');

const options = readOptions({
  only: { takes: 'REGEX', help: `only the servers that match, of ${CONDA_TITLES}` },
  quick: { help: 'runs only the specs of what can differ between servers' },
  cache: {
    takes: 'FOLDER',
    default: join(tmpdir(), 'nestjs-redis-lock-servers'),
    help: 'keeps the servers for the next run',
  },
});

const chosen = SERVERS.filter((server) => new RegExp(options.only ?? '', 'iu').test(titleOf(server)));
if (chosen.length === 0) throw new Error(`--only ${options.only} matches none of ${CONDA_TITLES}.`);
const binaries = chosen.map((server) => installServer(server, resolve(options.cache)));

const scratch = mkdtempSync(join(tmpdir(), 'servers-'));
process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1));

const tests = options.quick ? QUICK_TESTS : ALL_TESTS;
const rows = [];

for (const binary of binaries) {
  const server = titleOf(identify(binary));
  console.log(`\n=== ${server}`);
  const { passed, failed } = await testOn(binary, tests, scratch);
  rows.push([server, passed, failed.length]);
  for (const title of failed) console.log(`FAILED: ${title}`);
  if (failed.length > 0) process.exitCode = 1;
}

console.log(`\n${table('lrr', ['Server', 'Tests passed', 'Failed'], rows)}`);

function titleOf({ name, version }) {
  return `${name} ${version}`;
}

/** Asks a server program for its name and its exact version. */
function identify(binary) {
  const [, name, version] = /^(\w+) server v=(\S+)/u.exec(execFileSync(binary, ['--version'], { encoding: 'utf8' }));
  return { name, version };
}
