import { execFileSync } from 'node:child_process';
import { expect, it } from '@jest/globals';
import { startContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';

const TAKE_KEY = `
  const [url, key] = process.argv.slice(1);
  const redis = new (require('ioredis'))(url);
  redis.set(key, 'later', 'NX').finally(() => redis.disconnect());
`;

it('keeps a caller ahead of another process that asks while a later callback blocks the app', async () => {
  const { url } = await startRedis();
  const { locks } = await startContext({ lock: { connection: url, keyPrefix: 'lock:' } });
  await locks.withLock('connected', () => undefined);

  // A lone command is always written at once, so the second one is at risk.
  const calls = ['a', 'b'].map((key) => locks.withLock(key, { wait: 0 }, () => key));
  await new Promise((resolve) => {
    process.nextTick(resolve);
  });
  execFileSync(process.execPath, ['--input-type=commonjs', '--eval', TAKE_KEY, url, 'lock:b']);

  expect(await Promise.all(calls)).toEqual(['a', 'b']);
});
