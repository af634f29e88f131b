import { expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { makeCertificates, tlsArgs } from '../../support/certificates.js';
import { eventually } from '../../support/eventually.js';
import { startContext } from '../../support/nest-context.js';
import { BACKENDS } from '../../support/backends.js';
import { startRedis } from '../../support/redis-server.js';
import { runCompiled } from '../../support/run-compiled.js';
import { uniqueKey } from '../../support/unique-key.js';
import type { RedisLockModuleOptions } from 'nestjs-redis-lock';

const encrypted = async () => {
  const certificates = makeCertificates();
  const port = await freePort();
  await startRedis({ args: [...tlsArgs(port, certificates), '--tls-auth-clients', 'no'] });
  return { host: '127.0.0.1', port, tls: { ca: readFileSync(certificates.ca.cert, 'utf8') } };
};

it.each([
  ['process.exit()', 'one server'],
  ['an uncaught exception', 'one server'],
  ['the end of a worker thread', 'one server'],
  ['process.exit()', 'a Cluster'],
  ['process.exit()', 'a quorum'],
  ['process.exit() while no command is in flight', 'an encrypted connection'],
])(
  'a process that ends without a shutdown leaves no lock and no queue behind, and logs nothing: %s, on %s',
  async (END, where) => {
    const connection = await (BACKENDS[where] ?? encrypted)();
    const keyPrefix = `${uniqueKey('app')}:`;
    const lock = { connection, keyPrefix } as RedisLockModuleOptions;
    const { locks } = await startContext({ lock });
    const held = await locks.acquire('of the test');
    const env = { END, KEY_PREFIX: keyPrefix, CONNECTION: JSON.stringify(connection) };
    const { exited, output } = await runCompiled('app/service/programs/ended-process.ts', env);
    await exited;
    // Only the uncaught exception may print anything.
    expect(output()).not.toMatch(/lock|warning/iu);
    const left: string[] = [];
    await eventually(async () => {
      left.length = 0;
      for await (const { key } of locks.list()) left.push(key);
      return left.length <= 2;
    }).catch(() => undefined);
    expect(left.sort()).toEqual(['kept', 'of the test']);
    expect((await locks.inspect('of the test'))?.waitingProcesses).toBe(0);
    await held.release();
  },
);
