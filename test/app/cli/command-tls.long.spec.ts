import { once } from 'node:events';
import { connect, type AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { expect, it } from '@jest/globals';
import { contentOf, makeCertificates } from '../../support/certificates.js';
import { cleanUp } from '../../support/clean-up.js';
import { startFakeSentinel } from '../../support/fake-sentinel.js';
import { markAsRelay } from '../../support/leak-watch.js';
import { startRedis } from '../../support/redis-server.js';
import { run } from './run-command.js';

/** A gateway with a certificate of a private CA, which only serves clients that ask for this name. */
async function startGateway(
  name: string,
  behind: { readonly port: number },
  certificates = makeCertificates(),
): Promise<{ readonly port: number; readonly ca: string }> {
  const gateway = createServer(contentOf(certificates.elsewhere), (socket) => {
    socket.on('error', () => undefined);
    if (Reflect.get(socket, 'servername') !== name) return void socket.destroy();

    const far = connect(behind.port, '127.0.0.1').on('error', () => undefined);
    socket.on('close', () => far.destroy());
    return void socket.pipe(far).pipe(socket);
  });
  markAsRelay(gateway);
  await once(gateway.listen(0, '127.0.0.1'), 'listening');
  cleanUp(() => void gateway.close());
  return { port: (gateway.address() as AddressInfo).port, ca: certificates.ca.cert };
}

it('the CLI sends the host as the server name, and accepts an unknown certificate only with --insecure', async () => {
  const { port, ca } = await startGateway('localhost', await startRedis());
  const list = async (...flags: string[]) =>
    (await run(['list', '--url', `rediss://localhost:${port}`, ...flags])).code;

  expect(await Promise.all([list(), list('--insecure'), list('--tls-ca', ca)])).toEqual([3, 0, 0]);
});

it('the options for TLS also apply to the server in REDIS_HOST', async () => {
  const { port, ca } = await startGateway('localhost', await startRedis());

  expect(await run(['list', '--tls-ca', ca], { REDIS_HOST: 'localhost', REDIS_PORT: port })).toMatchObject({ code: 0 });
});

it('the CLI sends the server name of --sni', async () => {
  const { port, ca } = await startGateway('redis.example', await startRedis());
  const flags = ['--url', `rediss://127.0.0.1:${port}`, '--tls-ca', ca, '--sni', 'redis.example'];

  expect(await run(['list', ...flags])).toMatchObject({ code: 0 });
});

it('the CLI uses TLS for the Sentinels as well as for their master', async () => {
  const certificates = makeCertificates();
  const master = await startGateway('redis.example', await startRedis(), certificates);
  const { port, ca } = await startGateway('redis.example', await startFakeSentinel(master.port), certificates);
  const flags = ['--url', `rediss://127.0.0.1:${port}`, '--tls-ca', ca, '--sni', 'redis.example'];

  expect(await run(['list', '--sentinel', 'main', ...flags])).toMatchObject({ code: 0 });
});
