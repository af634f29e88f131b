import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { connect, createServer as createTlsServer } from 'node:tls';
import { expect, it } from '@jest/globals';
import { resetSocket } from '../../../../../lib/locks/stores/connection/socket.js';
import { contentOf, makeCertificates } from '../../../../support/certificates.js';
import { cleanUp } from '../../../../support/clean-up.js';
import { markAsRelay } from '../../../../support/leak-watch.js';

// The reset relies on a private handle of Node. Without it, commands could reach the server after they were given up.
it.each([
  { when: 'during its handshake', speaksTls: false },
  { when: 'after its handshake', speaksTls: true },
])('a TLS socket is reset $when', async ({ speaksTls }) => {
  const certificates = makeCertificates();
  const server = speaksTls ? createTlsServer(contentOf(certificates.server)) : createServer();
  markAsRelay(server);
  cleanUp(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');

  const { port } = server.address() as AddressInfo;
  const client = connect({ host: '127.0.0.1', port, ca: contentOf(certificates.ca).cert });
  client.on('error', () => undefined).write('PING\r\n');
  const [accepted] = (await once(server, speaksTls ? 'secureConnection' : 'connection')) as [Socket];
  await once(accepted, 'data');
  // A write that is pending on the server would hide ECONNRESET, so wait until it has sent its TLS session tickets.
  if (speaksTls) {
    accepted.write('+PONG\r\n');
    await once(client, 'data');
  }

  const ended = new Promise((resolve) => accepted.on('error', resolve).on('end', () => resolve({ code: 'none' })));
  const closed = new Promise((resolve) => client.on('close', resolve));
  resetSocket(client);
  expect(await ended).toMatchObject({ code: 'ECONNRESET' });
  await closed;
});
