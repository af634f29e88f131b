import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { AbstractConnector, type RedisOptions } from 'ioredis';
import type { ServerOptions } from './endpoint.js';

/** Connects without TLS, and passes on the `socket` options that ioredis drops, such as `lookup` and `localAddress`. */
export class SocketConnector extends AbstractConnector {
  readonly #options: TcpNetConnectOpts;

  constructor(options: object) {
    const { disconnectTimeout, host, port, path, family, socket } = options as RedisOptions & ServerOptions;
    super(disconnectTimeout as number);

    const target = path ? { path } : { host, port, family };
    this.#options = { ...socket, ...target } as TcpNetConnectOpts;
  }

  connect(): Promise<Socket> {
    const socket = connect(this.#options);
    this.stream = socket;
    return Promise.resolve(socket);
  }
}
