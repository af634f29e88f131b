import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { createServer as createTlsServer, type TlsOptions } from 'node:tls';
import { cleanUp } from './clean-up.js';
import { isRelay } from './leak-watch.js';

export interface RelayOptions {
  /** Added to each round trip, half in each direction. */
  readonly roundTripMs?: number | undefined;
  /** Clients have to speak TLS. The server behind the relay does not. */
  readonly tls?: TlsOptions | undefined;
}

/**
 * Starts a healthy network in front of a port on loopback, and returns its own port. Unlike a `FaultProxy`, it parses
 * nothing, so it also carries replication. It delivers what was sent before a connection closed.
 */
export async function startRelay(port: number, { roundTripMs = 0, tls }: RelayOptions): Promise<number> {
  const sockets = new Set<Socket>();
  const track = (socket: Socket): Socket => {
    sockets.add(socket);
    return socket.on('close', () => sockets.delete(socket));
  };

  // Timers of the same length fire in the order in which they were set.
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
  isRelay(server);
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
