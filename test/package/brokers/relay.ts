import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { pipeline } from 'node:stream';

/** Forwards connections to a port on loopback. `cut()` breaks those that are open. */
export async function startRelay(port: number) {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => undefined);
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return { port: (server.address() as AddressInfo).port, cut: () => sockets.forEach((socket) => socket.destroy()) };
}
