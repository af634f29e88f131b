import { readFileSync } from 'node:fs';
import { inspect } from 'node:util';
import { beforeAll, describe, expect, it } from '@jest/globals';
import type { Connection } from 'nestjs-redis-lock';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { startBareCluster } from '../../support/bare-cluster.js';
import { makeCertificates, tlsArgs } from '../../support/certificates.js';
import { eventually } from '../../support/eventually.js';
import { startFakeSentinel } from '../../support/fake-sentinel.js';
import { grant, PASSWORD } from '../../support/least-acl.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { rejection } from '../../support/watch.js';
import { run } from '../cli/run-command.js';

const LOGIN = { username: 'locks', password: PASSWORD };
const ports = { server: 0, cluster: 0, sentinel: 0 };
let caFile: string;

interface Setup {
  readonly connection: (tls: object) => Connection;
  readonly flags: () => string[];
}

const urlOf = (host: string, port: number): string => `rediss://locks:${PASSWORD}@${host}:${port}`;

const SETUPS: Record<string, Setup> = {
  'a server is given by its address': {
    connection: (tls) => ({ host: '127.0.0.1', port: ports.server, ...LOGIN, tls }),
    flags: () => ['--url', urlOf('127.0.0.1', ports.server)],
  },
  'a Cluster announces addresses': {
    connection: (tls) => ({
      cluster: [{ host: 'localhost', port: ports.cluster }],
      options: { redisOptions: { ...LOGIN, tls } },
    }),
    flags: () => ['--cluster', '--url', urlOf('localhost', ports.cluster)],
  },
  'Sentinels announce an address': {
    connection: (tls) => ({ sentinels: [{ host: '127.0.0.1', port: ports.sentinel }], name: 'mine', ...LOGIN, tls }),
    flags: () => ['--sentinel', 'mine', '--url', `${urlOf('127.0.0.1', ports.sentinel)}?sentinelTLS=false`],
  },
};

beforeAll(async () => {
  const certificates = makeCertificates();
  caFile = certificates.ca.cert;
  const tlsAt = (port: number): string[] => [
    ...tlsArgs(port, certificates, certificates.elsewhere),
    ...['--tls-auth-clients', 'no'],
  ];

  ports.server = await freePort();
  const server = await startRedis({ args: tlsAt(ports.server) });
  ports.cluster = await freePort();
  const announced = ['--cluster-announce-port', `${ports.cluster}`];
  const cluster = await startBareCluster([...tlsAt(ports.cluster), ...announced]);
  ports.sentinel = (await startFakeSentinel(ports.server)).port;
  for (const each of [server, cluster]) await grant(each, ['on', `>${PASSWORD}`, '~*', '&*', '+@all']);
});

describe.each(Object.entries(SETUPS))('if the certificate only has host names, and %s', (_, { connection, flags }) => {
  it('the error and the log name the option servername, which helps', async () => {
    const ca = readFileSync(caFile);
    const { locks, log } = await startContext({ lock: { connection: connection({ ca }), shutdownGrace: 0 } });

    const error = await eventually(async () => {
      const failure = await rejection(locks.acquire('a', { backendWait: 100 }));
      return failure.message.includes('altnames') ? failure : undefined;
    }, HANG_TIMEOUT_MS);
    expect(error?.message).toMatch(/servername.*options\.redisOptions\.tls/u);
    expect(log.at('warn')).toEqual([expect.stringContaining('servername')]);
    expect(log.at('warn')).not.toContainEqual(expect.stringContaining('tls.ca'));
    expect(inspect([error, log.at('warn')], { depth: 9, showHidden: true })).not.toContain(PASSWORD);

    const mended = await startContext({ lock: { connection: connection({ ca, servername: 'localhost' }) } });
    expect(await mended.locks.withLock('a', () => 'held')).toBe('held');
  });

  it('the log names the option tls.ca if the certificate is not trusted', async () => {
    const lock = { connection: connection({ servername: 'localhost' }), shutdownGrace: 0 };
    const { locks, log } = await startContext({ lock });

    await eventually(async () => {
      await rejection(locks.acquire('a', { backendWait: 100 }));
      return log.at('warn').length > 0;
    }, HANG_TIMEOUT_MS);
    expect(log.at('warn')).toEqual([expect.stringContaining('tls.ca')]);
  });

  it.each(['check', 'list'])('%s names the flag --sni, which helps', async (command) => {
    const args = [command, '--tls-ca', caFile, ...flags()];

    const { code, stdout, stderr } = await run(args);
    expect(code).not.toBe(0);
    expect(stdout + stderr).toContain('--sni');
    expect(stdout + stderr).not.toContain(PASSWORD);
    expect(await run([...args, '--sni', 'localhost'])).toMatchObject({ code: 0 });
  });
});
