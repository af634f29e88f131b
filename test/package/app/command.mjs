// Runs the command for operators as npm has installed it.
import assert from 'node:assert';
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

const run = (...args) => execFileSync('node_modules/.bin/nestjs-redis-lock', args, { encoding: 'utf8' });
const read = (file) => readFileSync(`node_modules/nestjs-redis-lock/${file}`, 'utf8');

const { version, bin } = JSON.parse(read('package.json'));
assert.strictEqual(run('--version'), `${version}\n`);
assert.strictEqual(JSON.parse(run('check', '--json')).ok, true);
assert.deepStrictEqual(JSON.parse(run('list', '--prefix', 'unused:', '--json')), { locks: [], isCut: false });

// npx keeps some arguments for itself. The one that an error recommends has to reach the command.
const npx = (...args) => spawnSync('npx', ['--offline', '--no', 'nestjs-redis-lock', ...args], { encoding: 'utf8' });
for (const mistake of [['lsit'], ['list', '--unknown']]) {
  const [advice] = /-*help\b/u.exec(npx(...mistake).stderr);
  assert.strictEqual(npx(advice).stdout, run('--help'));
}

// The command starts without Nest.
const imports = [...read(bin['nestjs-redis-lock']).matchAll(/^import [^']*'([^']+)';$/gmu)].map(([, name]) => name);
assert.deepStrictEqual(imports.filter((name) => !name.startsWith('node:')).sort(), ['dotenv', 'ioredis']);
