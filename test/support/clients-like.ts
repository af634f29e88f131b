import type { Connection } from 'nestjs-redis-lock';
import { endpointOf } from '../../lib/options/connection/connection-option.js';
import { clientFactoryWith, type ClientFactory } from '../../lib/stores/connection/client-factory.js';
import type { ServerEndpoint } from '../../lib/stores/connection/endpoint.js';

/** The clients that a store makes for a connection to one server. It does not ask Redis for the database. */
export const clientsLike = (connection: unknown): ClientFactory =>
  clientFactoryWith(endpointOf({ connection: connection as Connection }) as ServerEndpoint);
