// Checks that a stack trace leads to a line that people can read. With source maps, it is a line of the source.
import assert from 'node:assert';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

const hasMaps = process.execArgv.includes('--enable-source-maps');
const commonJs = createRequire(import.meta.url)('./node_modules/nestjs-redis-lock/dist/cjs/index.js');

for (const { lockKey } of [await import('nestjs-redis-lock'), commonJs]) {
  const error = await (async () => lockKey`order:${null}`)().catch((reason) => reason);
  const [, file, line] = /at makeError \((?:file:\/\/)?(.+):(\d+):\d+\)/u.exec(error.stack) ?? [];
  assert.match(file, hasMaps ? /\/lib\/with-lock\/key\/key-tag\.ts$/u : /\/dist\/(esm|cjs)\/(index|shared)\.js$/u);
  assert.match(
    readFileSync(file, 'utf8').split('\n')[line - 1],
    /^\s+(const makeError = .*)?new [\w.]*LockKeyError\(/u,
  );
}
