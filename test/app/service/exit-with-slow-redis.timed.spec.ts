import { describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { startBareCluster } from '../../support/bare-cluster.js';
import { makeCertificates, tlsArgs } from '../../support/certificates.js';
import { eventually } from '../../support/eventually.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { runCompiled } from '../../support/run-compiled.js';
import type { RunningProgram } from '../../support/run-program.js';
import { HANG_TIMEOUT_MS, TEST_LIMIT_MS, WARM_UP } from '../../support/timeouts.mjs';

/** Redis reads 16 KB at a time, so it needs several reads for the releases of this many locks. */
const LOCKS = 1_000;

/** How long Redis stays frozen after the exit has begun. A process that does not wait for Redis is gone by then. */
const FROZEN_MS = 1_000;

interface Backend {
  readonly servers: readonly RedisServer[];
  readonly connection: unknown;
}

const BACKENDS = {
  'one server': async () => {
    const server = await startRedis();
    return { servers: [server], connection: server.url };
  },
  'a Cluster': async () => {
    const server = await startBareCluster();
    return { servers: [server], connection: { cluster: [{ host: '127.0.0.1', port: server.port }] } };
  },
  'a quorum': async () => {
    const servers = await Promise.all([startRedis(), startRedis(), startRedis()]);
    return { servers, connection: servers.map(({ url }) => url) };
  },
  'an encrypted connection': async () => {
    const certificates = makeCertificates();
    const port = await freePort();
    const server = await startRedis({ args: [...tlsArgs(port, certificates), '--tls-auth-clients', 'no'] });
    const tls = { ca: readFileSync(certificates.ca.cert, 'utf8') };
    return { servers: [server], connection: { host: '127.0.0.1', port, tls } };
  },
  'a user with the least permissions': async () => {
    const server = await startRedis();
    const manual = readFileSync(new URL('../../../docs/redis.md', import.meta.url), 'utf8');
    const [rules = ''] = /(?<=^ACL SETUSER )locks on .*$/mu.exec(manual) ?? [];
    await server.command('ACL', 'SETUSER', ...rules.split(' '));
    return { servers: [server], connection: `redis://locks:password@127.0.0.1:${server.port}` };
  },
} satisfies Record<string, () => Promise<Backend>>;

async function startHolder({ connection }: Backend, commandTimeout: number, env = {}): Promise<RunningProgram> {
  const OPTIONS = JSON.stringify({ connection, commandTimeout, defaults: WARM_UP });
  const program = await runCompiled('app/service/programs/exit-on-signal.ts', {
    OPTIONS,
    LOCKS: String(LOCKS),
    ...env,
  });
  await program.printed(/ready/u);
  return program;
}

async function exitWhileFrozen(program: RunningProgram, { servers }: Backend): Promise<void> {
  for (const server of servers) server.freeze();
  program.kill('SIGUSR2');
  await program.printed(/exiting/u);
}

async function countLocks({ servers }: Backend): Promise<number> {
  const keys = await Promise.all(servers.map((server) => server.command('KEYS', 'lock:key *')));
  return keys.flat().length;
}

/** Fails if the process waits for its `commandTimeout`, which the callers set to a longer time. */
async function expectExit(program: RunningProgram): Promise<void> {
  const hanging = sleep(HANG_TIMEOUT_MS, 'still running', { ref: false });
  expect(await Promise.race([program.exited, hanging])).toEqual({ code: 0, signal: null });
}

describe('process.exit() while Redis does not reply', () => {
  it.each<[string, () => Promise<Backend>, object]>([
    ...Object.entries(BACKENDS).map(([name, start]): [string, typeof start, object] => [name, start, {}]),
    ['attempts under way on one server', BACKENDS['one server'], { IS_BUSY: 'yes' }],
    ['attempts under way on an encrypted connection', BACKENDS['an encrypted connection'], { IS_BUSY: 'yes' }],
  ])('releases all locks as soon as Redis resumes, with %s', async (_, start, env) => {
    const backend = await start();
    const program = await startHolder(backend, TEST_LIMIT_MS, env);
    expect(await countLocks(backend)).toBe(LOCKS * backend.servers.length);

    await exitWhileFrozen(program, backend);
    await sleep(FROZEN_MS);
    for (const server of backend.servers) server.resume();

    await expectExit(program);
    await eventually(async () => (await countLocks(backend)) === 0).catch(() => undefined);
    expect(await countLocks(backend)).toBe(0);
  });

  it('gives up after commandTimeout if Redis stays frozen', async () => {
    const backend = await BACKENDS['one server']();
    const program = await startHolder(backend, 3_000, { LOCKS: '1' });

    await exitWhileFrozen(program, backend);

    await expectExit(program);
  });

  it('does not wait for Redis if the process holds no lock', async () => {
    const backend = await BACKENDS['one server']();
    const program = await startHolder(backend, TEST_LIMIT_MS, { LOCKS: '0' });

    await exitWhileFrozen(program, backend);

    await expectExit(program);
  });
});
