import { once } from 'node:events';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { createClient as nodeRedis } from 'redis';
import { LOOKUP_FAILURE } from '../../../../../lib/api/errors/remedies.js';
import { Connection } from '../../../../../lib/locks/stores/connection/connection.js';
import { Session } from '../../../../../lib/locks/stores/connection/session.js';
import { clientsLike } from '../../../../support/clients-like.js';
import { eventually } from '../../../../support/eventually.js';
import { markAsRelay } from '../../../../support/leak-watch.js';

let server: Server;

beforeEach(async () => {
  server = createServer();
  markAsRelay(server);
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
});
afterEach(() => void server.close());

// Without a reset, buffered commands could still reach the server after the session has given up on them.
it('a session resets its socket when it is destroyed', async () => {
  const accepted = once(server, 'connection') as Promise<[Socket]>;
  const { port } = server.address() as AddressInfo;
  const session = await new Promise<Session>((resolve) => {
    const { createClient } = clientsLike({ host: '127.0.0.1', port });
    const opened: Session = new Session(
      { createClient, handshake: () => Promise.resolve(), isBackground: false },
      {
        timeouts: { openingTimeout: 2_000, commandTimeout: 1_000 },
        onOpen: () => resolve(opened),
        onClose: () => undefined,
      },
    );
  });
  const [socket] = await accepted;
  const ended = new Promise((resolve) => socket.on('error', resolve).on('end', () => resolve({ code: 'none' })));
  socket.resume();
  session.destroy();
  expect(await ended).toMatchObject({ code: 'ECONNRESET' });
});

it('the login is requested again if the app does not provide it within 30 s', async () => {
  jest.useFakeTimers();
  const createClient = jest.fn(() => new Promise<never>(() => undefined));
  const onConnectFailure = jest.fn();
  const connection = new Connection({
    createClient,
    handshake: () => Promise.resolve(),
    isBackground: true,
    onConnectFailure,
  });
  connection.open();
  await jest.advanceTimersByTimeAsync(29_900);
  expect(createClient).toHaveBeenCalledTimes(1);
  await jest.advanceTimersByTimeAsync(1_000);
  expect(createClient).toHaveBeenCalledTimes(2);
  expect(onConnectFailure).toHaveBeenCalledWith(new Error('looking up the address or the credentials timed out'), 1);
  await connection.close();
  jest.useRealTimers();
});

it('a DNS lookup that hangs is not blamed on the server, with and without TLS', async () => {
  const lookup = (): void => undefined;
  const socket = { host: 'localhost', port: (server.address() as AddressInfo).port, lookup };
  const errors = [nodeRedis({ socket }), nodeRedis({ socket: { ...socket, tls: true } })].map(
    (connection) =>
      new Promise<Error | undefined>((resolve) => {
        const { createClient } = clientsLike(connection);
        void new Session(
          { createClient, handshake: () => Promise.resolve(), isBackground: false },
          { timeouts: { openingTimeout: 100, commandTimeout: 100 }, onClose: (_, error) => resolve(error) },
        );
      }),
  );
  for (const error of await Promise.all(errors)) expect(error?.message).toMatch(LOOKUP_FAILURE);
});

it('a slow dial goes on, and another one begins beside it', async () => {
  const { port } = server.address() as AddressInfo;
  server.on('connection', (socket) => socket.on('error', () => undefined));
  const { createClient } = clientsLike({ host: '127.0.0.1', port });
  const onConnectFailure = jest.fn();
  // The handshake hangs like a slow DNS lookup. A dial times out after 3 s, but the first slow one may continue.
  const found: (() => void)[] = [];
  const handshake = jest.fn(() => new Promise<void>((resolve) => void found.push(resolve)));
  const connection = new Connection({
    createClient,
    handshake,
    isBackground: true,
    onConnectFailure,
  });
  connection.open();
  await eventually(() => found.length === 2);
  found[0]?.();
  await eventually(() => connection.isOpen);
  expect(onConnectFailure).toHaveBeenCalledTimes(1);
  handshake.mockResolvedValue(undefined);
  await connection.close();
});
