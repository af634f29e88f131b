import type { Connection } from 'nestjs-redis-lock';
import { endpointOf } from '../../lib/locks/options/connection/connection-option.js';
import { clientFactoryWith, type ClientFactory } from '../../lib/locks/stores/connection/client-factory.js';
import type { ServerEndpoint } from '../../lib/locks/stores/connection/endpoint.js';

/** Creates the client factory for a single-server `connection` option, without asking Redis which database to use. */
export const clientsLike = (connection: unknown): ClientFactory =>
  clientFactoryWith(endpointOf({ connection: connection as Connection }) as ServerEndpoint);
