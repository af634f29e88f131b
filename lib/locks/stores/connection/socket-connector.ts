import * as net from 'node:net';
import type { AbstractConnector, RedisOptions } from 'ioredis';
import type { ServerOptions } from './endpoint.js';

/**
 * Returns an ioredis connector for connections without TLS. It passes on the `socket` options that ioredis would drop,
 * such as `lookup` and `localAddress`.
 */
export function socketConnectorOf(Base: typeof AbstractConnector): new (options: object) => AbstractConnector {
  return class SocketConnector extends Base {
    readonly #options: net.TcpNetConnectOpts;

    constructor(options: object) {
      const { disconnectTimeout, host, port, path, family, socket } = options as RedisOptions & ServerOptions;
      super(disconnectTimeout as number);

      const target = path ? { path } : { host, port, family };
      this.#options = { ...socket, ...target } as net.TcpNetConnectOpts;
    }

    connect(): Promise<net.Socket> {
      const socket = net.connect(this.#options);
      this.stream = socket;
      return Promise.resolve(socket);
    }
  };
}
