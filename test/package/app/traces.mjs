// Checks that a stack trace leads to a line that people can read.
import assert from 'node:assert';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

const commonJs = createRequire(import.meta.url)('./node_modules/nestjs-redis-lock/dist/cjs/index.js');

for (const { lockKey } of [await import('nestjs-redis-lock'), commonJs]) {
  const error = await (async () => lockKey`order:${null}`)().catch((reason) => reason);
  const [, file, line] = /at makeError \((?:file:\/\/)?(.+):(\d+):\d+\)/u.exec(error.stack) ?? [];
  assert.match(file, /\/dist\/(esm|cjs)\/.+\.js$/u);
  assert.match(
    readFileSync(file, 'utf8').split('\n')[line - 1],
    /^\s+(const makeError = .*)?new [\w.]*LockKeyError\(/u,
  );
}
