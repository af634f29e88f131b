import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { createServer as createTlsServer, type TlsOptions } from 'node:tls';
import { cleanUp } from './clean-up.js';
import { markAsRelay } from './leak-watch.js';

export interface RelayOptions {
  /** Added to each round trip, half in each direction. */
  readonly roundTripMs?: number | undefined;
  /** If set, clients connect to the relay with TLS. The connection from the relay to the server stays plain. */
  readonly tls?: TlsOptions | undefined;
}

/**
 * Starts a TCP relay to a loopback port, and returns the relay's port. Unlike a `FaultProxy`, it does not parse the
 * traffic, so it can also carry replication. Data that was sent before a connection closed is still delivered.
 */
export async function startRelay(port: number, { roundTripMs = 0, tls }: RelayOptions): Promise<number> {
  const sockets = new Set<Socket>();
  const track = (socket: Socket): Socket => {
    sockets.add(socket);
    return socket.on('close', () => sockets.delete(socket));
  };

  // The chunks stay in order, because timers with the same delay fire in the order in which they were set.
  const later = (step: () => void): void => void (roundTripMs === 0 ? step() : setTimeout(step, roundTripMs / 2));
  const forward = (from: Socket, to: Socket): void => {
    from.setNoDelay(true);
    from.on('data', (chunk) => later(() => to.writable && to.write(chunk)));
    from.on('close', () => later(() => to.end()));
    from.on('error', () => undefined);
  };
  const accept = (client: Socket): void => {
    const upstream = track(connect(port, '127.0.0.1'));
    forward(client, upstream);
    forward(upstream, client);
  };

  const server = tls === undefined ? createServer(accept) : createTlsServer(tls, accept);
  markAsRelay(server);
  server.on('connection', track);
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  cleanUp(async () => {
    server.close();
    for (const socket of sockets) socket.destroy();
    await once(server, 'close');
  });
  return (server.address() as AddressInfo).port;
}
