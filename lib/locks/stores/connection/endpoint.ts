import type { ClusterOptions, RedisOptions } from 'ioredis';
import type { NodeRedisClient } from '../../../api/interfaces/redis-client.interface.js';
import type { AddressMap } from './address.js';
import type { CredentialsProvider } from './credentials.js';

/** The validated `connection` option. Locks live in the memory of this process, on one Redis, or on several. */
export type Endpoint = { readonly kind: 'memory' } | RedisEndpoint | QuorumEndpoint;

export type RedisEndpoint = ServerEndpoint | ClusterEndpoint;

/** Several independent servers, a majority of which must grant each lock. */
export interface QuorumEndpoint {
  readonly kind: 'quorum';
  readonly nodes: readonly RedisEndpoint[];
}

/** A single server, or the master that Sentinels report. */
export interface ServerEndpoint extends EndpointOptions {
  readonly kind: 'server';
  /** The app's node-redis client. Only Redis knows which database that client has selected. */
  readonly client?: NodeRedisClient;
}

export interface ClusterEndpoint extends EndpointOptions {
  readonly kind: 'cluster';
  /** The nodes from which the Cluster is discovered. Each has its address, and may override the shared options. */
  readonly startNodes: readonly ServerOptions[];
  /** How the names of the Cluster nodes in the options are resolved, if not by the system. */
  readonly dnsOptions?: Pick<ClusterOptions, 'dnsLookup' | 'resolveSrv' | 'useSRVRecords'>;
  readonly addressMap?: AddressMap | null | undefined;
}

interface EndpointOptions {
  /** Returns the current options. The app may change the login while it runs. */
  readonly read: () => ServerOptions;
  /** Whether the options are copied from a client that the app has passed in. */
  readonly isAppClient: boolean;
}

/** The ioredis options, plus some that only node-redis has. */
export type ServerOptions = { readonly [Name in keyof RedisOptions]?: RedisOptions[Name] | null | undefined } & {
  readonly credentialsProvider?: CredentialsProvider | undefined;
  readonly sentinelCredentials?: CredentialsProvider | undefined;
  /** Extra options for `net.connect()`, besides the address. Only for connections without TLS. */
  readonly socket?: object | undefined;
  readonly sentinelSocket?: object | undefined;
};
