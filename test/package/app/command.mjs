// Runs the command for operators as npm has installed it.
import assert from 'node:assert';
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';

const run = (...args) => execFileSync('node_modules/.bin/nestjs-redis-lock', args, { encoding: 'utf8' });
const read = (file) => readFileSync(`node_modules/nestjs-redis-lock/${file}`, 'utf8');

const { version, bin } = JSON.parse(read('package.json'));
assert.strictEqual(run('--version'), `${version}\n`);
assert.strictEqual(JSON.parse(run('check', '--json')).ok, true);
assert.deepStrictEqual(JSON.parse(run('list', '--prefix', 'unused:', '--json')), { locks: [], isCut: false });

// npm only warns of an old Node. So the command and the library refuse it before anything else fails.
const OLD_NODE = '--import=data:text/javascript,delete Map.prototype.getOrInsert';
for (const args of [
  ['node_modules/.bin/nestjs-redis-lock', '--version'],
  ['--eval', 'import("nestjs-redis-lock")'],
]) {
  const { status, stderr } = spawnSync(process.execPath, [OLD_NODE, ...args], { encoding: 'utf8' });
  assert.strictEqual(status, 1);
  assert.ok(stderr.includes(`Node.js 26 or later, but this is ${process.version}`), stderr);
}

// npx consumes some arguments itself. The help argument that our errors recommend must still reach the CLI.
const npx = (...args) => spawnSync('npx', ['--offline', '--no', 'nestjs-redis-lock', ...args], { encoding: 'utf8' });
for (const mistake of [['lsit'], ['list', '--unknown']]) {
  const [advice] = /-*help\b/u.exec(npx(...mistake).stderr);
  assert.strictEqual(npx(advice).stdout, run('--help'));
}

/** The other packages that a file of the package loads, also through further files. */
function packagesOf(entry) {
  const files = new Set([entry]);
  const packages = new Set();
  for (const file of files)
    for (const [, name] of read(file).matchAll(/^import [^']*'([^']+)';$/gmu)) {
      if (name.startsWith('.')) files.add(posix.join(file, '..', name));
      else if (!name.startsWith('node:')) packages.add(name);
    }
  return [...packages].sort();
}

// The CLI shares files with the package's entry points, but must not load Nest through them.
assert.deepStrictEqual(packagesOf(bin['nestjs-redis-lock']), ['dotenv', 'ioredis']);
assert.ok(!packagesOf('dist/esm/testing/index.js').includes('ioredis'), 'the testing module loads ioredis');
