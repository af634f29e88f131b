// Runs the command for operators as npm has installed it.
import assert from 'node:assert';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

const run = (...args) => execFileSync('node_modules/.bin/nestjs-redis-lock', args, { encoding: 'utf8' });
const read = (file) => readFileSync(`node_modules/nestjs-redis-lock/${file}`, 'utf8');

const { version, bin } = JSON.parse(read('package.json'));
assert.strictEqual(run('--version'), `${version}\n`);
assert.strictEqual(JSON.parse(run('check', '--json')).ok, true);
assert.deepStrictEqual(JSON.parse(run('list', '--prefix', 'unused:', '--json')), { locks: [], isCut: false });

// The command starts without Nest.
const imports = [...read(bin['nestjs-redis-lock']).matchAll(/^import [^']*'([^']+)';$/gmu)].map(([, name]) => name);
assert.deepStrictEqual(
  imports.filter((name) => !name.startsWith('node:')),
  ['ioredis'],
);
