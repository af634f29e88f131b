// Runs the specs that use a server on several versions of Redis and Valkey. `--help` lists the options.
import { mkdtempSync, rmSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { readOptions } from '../support/options.mjs';
import { installServer, SERVERS } from './install-server.mjs';
import { save } from './save.mjs';
import { testOn } from './suite.mjs';
import { table } from './table.mjs';
import { versionOf } from './version.mjs';

const ALL_TESTS = ['test/conformance', 'test/integration'];

/** What can differ between servers: scripts, pub/sub, ACLs, full memory and Cluster commands. Also whole locks across processes. */
const QUICK_TESTS = [
  'test/conformance/cluster-commands.spec.ts',
  'test/conformance/quorum-store.spec.ts',
  'test/conformance/redis-full-memory.spec.ts',
  'test/conformance/redis-grants.spec.ts',
  'test/conformance/redis-keys.spec.ts',
  'test/conformance/redis-rights.spec.ts',
  'test/conformance/redis-scripts.spec.ts',
  'test/conformance/redis-server-state.spec.ts',
  'test/conformance/redis-store.spec.ts',
  'test/integration/eviction-policy.spec.ts',
  'test/integration/exclusion.spec.ts',
  'test/integration/inspect-shared-locks.spec.ts',
  'test/integration/service-on-redis.spec.ts',
  'test/integration/whole-life.spec.ts',
];

const options = readOptions({
  only: { takes: 'REGEX', help: `chooses among ${SERVERS.map(titleOf).join(', ')}` },
  bin: { takes: 'PATH', multiple: true, help: 'uses this server program, not those of conda-forge; repeatable' },
  quick: { help: 'runs only the specs of what can differ between servers' },
  tests: { takes: "'A B'", help: `paths of specs, or parts of them; default: ${ALL_TESTS.join(' ')}` },
  'no-tests': { help: 'only installs the servers, and lists them' },
  save: { help: 'writes test/servers/results.json and the table in docs/how-it-is-tested.md' },
  cache: {
    takes: 'FOLDER',
    default: join(tmpdir(), 'nestjs-redis-lock-servers'),
    help: 'keeps the servers for the next run',
  },
});
if (options.save && (options.bin || options['no-tests'])) {
  throw new Error("--save stores a run on conda-forge's servers. Leave out --bin and --no-tests.");
}
if (options.quick && options.tests) throw new Error('--quick and --tests both choose the specs. Pass one of them.');

const servers = findBinaries().map((binary) => ({ binary, ...versionOf(binary) }));
for (const server of servers) console.log(`${titleOf(server)}: ${server.binary}`);
if (!options['no-tests']) await testServers();

function titleOf({ name, version }) {
  return `${name} ${version}`;
}

function findBinaries() {
  if (options.bin) return options.bin.map((binary) => resolve(binary));

  const only = new RegExp(options.only ?? '', 'iu');
  const chosen = SERVERS.filter((server) => only.test(titleOf(server)));
  if (chosen.length === 0) {
    throw new Error(`--only ${options.only} matches none of ${SERVERS.map(titleOf).join(', ')}.`);
  }
  return chosen.map((server) => installServer(server, resolve(options.cache)));
}

async function testServers() {
  const scratch = mkdtempSync(join(tmpdir(), 'servers-'));
  process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1));

  const tests = options.tests?.split(' ') ?? (options.quick ? QUICK_TESTS : ALL_TESTS);
  const machine = `${availableParallelism()} cores (${process.platform} ${process.arch}, Node ${process.versions.node})`;
  const results = { command: describeCommand(), machine, tests, servers: [] };

  for (const { binary, name, version } of servers) {
    console.log(`\n=== ${name} ${version}`);
    const begin = performance.now();
    const outcome = await testOn(binary, tests, scratch);
    results.servers.push({ name, version, ...outcome, seconds: Math.round((performance.now() - begin) / 1_000) });
    for (const title of outcome.failed) console.log(`FAILED: ${title}`);
  }

  console.log(`\n${table(results)}`);
  if (options.save) save(results);
  if (results.servers.some(({ failed }) => failed.length > 0)) process.exitCode = 1;
}

/** The command that repeats this run, without paths of this machine. */
function describeCommand() {
  const flags = [
    options.only && `--only '${options.only}'`,
    options.tests && `--tests '${options.tests}'`,
    options.quick && '--quick',
    '--save',
  ];
  return `npm run test:servers -- ${flags.filter(Boolean).join(' ')}`;
}
