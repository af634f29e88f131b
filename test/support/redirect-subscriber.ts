import { connect, type Socket } from 'node:net';
import { AbstractConnector, type Redis, type RedisOptions } from 'ioredis';

/**
 * Makes the module's subscriber connect to `url`, while its commands still go to the client's address. The subscriber
 * is recognised by its database 0, which it uses because channels ignore databases. So `client` must use another one.
 */
export function redirectSubscriber(client: Redis, url: string): Redis {
  const subscriber = new URL(url);
  client.options.Connector = class extends AbstractConnector {
    readonly #isSubscriber: boolean;

    constructor(options: unknown) {
      const { db, disconnectTimeout = 0 } = options as RedisOptions;
      super(disconnectTimeout);
      this.#isSubscriber = db === 0;
    }

    connect(): Promise<Socket> {
      const { host, port } = this.#isSubscriber
        ? { host: subscriber.hostname, port: Number(subscriber.port) }
        : client.options;
      const socket = connect({ host, port: Number(port) });
      this.stream = socket;
      return Promise.resolve(socket);
    }
  };
  return client;
}
