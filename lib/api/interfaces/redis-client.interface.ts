/**
 * An ioredis client: a `Redis` or a `Cluster` of version 5 or 6. A client from another copy of ioredis fits too.
 *
 * @publicApi
 */
export interface RedisClient {
  /** `'ready'`, `'connecting'`, `'wait'`, `'end'` … as ioredis calls them. */
  readonly status: string;
  /** `true` for a `Cluster`. */
  readonly isCluster?: boolean;
  /** The options that the client was created with. Read, never changed. */
  readonly options: {
    /** The client's own key prefix. */
    readonly keyPrefix?: string | undefined;
    /** The database number. */
    readonly db?: number | undefined;
    /** The ACL user. */
    readonly username?: string | undefined;
    /** The password of that user. */
    readonly password?: string | undefined;
    /** Whether commands without a reply are sent again after a reconnect. */
    readonly autoResendUnfulfilledCommands?: boolean | undefined;
    /** `false` if a proxy does not support `INFO`. */
    readonly enableReadyCheck?: boolean | undefined;
  };
  /** `EVALSHA`. */
  evalsha(sha: string, numberOfKeys: number, ...args: string[]): Promise<unknown>;
  /** `EVAL`. */
  eval(script: string, numberOfKeys: number, ...args: string[]): Promise<unknown>;
  /** `WAIT`. */
  wait?(replicas: number, milliseconds: number): Promise<unknown>;
  /** `INFO`. */
  info?(section: string): Promise<unknown>;
  /** `SCAN`. */
  scan?(cursor: string, match: 'MATCH', pattern: string, count: 'COUNT', keys: number): Promise<unknown>;
  /** Creates a client with the same settings. */
  duplicate(...args: any[]): RedisClient;
  /** `SUBSCRIBE`. */
  subscribe(...channels: string[]): Promise<unknown>;
  /** Opens a connection that is not open yet. */
  connect(): Promise<unknown>;
  /** Closes the connection at once. */
  disconnect(reconnect?: boolean): void;
  /** Closes the connection after its last reply. */
  quit(): Promise<unknown>;
  /** Listens to an event. */
  on(event: string, listener: (...args: any[]) => void): unknown;
  /** Stops listening to an event. */
  off(event: string, listener: (...args: any[]) => void): unknown;
}

/**
 * A node-redis client, from `createClient()`, `createCluster()` or `createSentinel()` in `redis` 5 or 6.
 *
 * @publicApi
 */
export interface NodeRedisClient {
  /** Whether it is connecting or connected. */
  readonly isOpen: boolean;
  /** Whether commands can be sent. A version 5 Cluster lacks this property. */
  readonly isReady?: boolean;
  /** The options that the client was created with. Read, never changed. */
  readonly options?: object | undefined;
  /** Creates a client with the same settings. The module reads the settings of a Cluster or a Sentinel through it. */
  duplicate(overrides?: any): any;
  /** Any command. Called once on your app's single-server client, to find its database. */
  sendCommand(...args: any[]): Promise<any>;
}
