import { Redis } from 'ioredis';
import { cleanUp } from '../../../support/clean-up.ts';

const COMMAND_TIMEOUT_MS = 400;
const RETRY_MS = 20;

/** A permanent connection to each node. Its commands fail soon if the node does not answer, and are not sent again. */
export class NodeClients {
  #clients = new Map();

  constructor(nodes) {
    for (const { url, port } of nodes) {
      const client = new Redis(url, {
        enableReadyCheck: false,
        enableOfflineQueue: false,
        maxRetriesPerRequest: 0,
        commandTimeout: COMMAND_TIMEOUT_MS,
        retryStrategy: () => RETRY_MS,
        disconnectTimeout: RETRY_MS,
      });
      client.on('error', () => undefined);
      cleanUp(() => client.disconnect());
      this.#clients.set(port, client);
    }
  }

  of({ port }) {
    return this.#clients.get(port);
  }
}
