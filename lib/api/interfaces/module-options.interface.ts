import type { ModuleMetadata, Type } from '@nestjs/common';
import type { ConnectionOptions as TlsOptions } from 'node:tls';
import type { ClusterNode, ClusterOptions, RedisOptions, SentinelAddress } from 'ioredis';
import type { InputOf, OrText } from './duration.interface.js';
import type { LockOptions, LockOptionsInput } from './lock-options.interface.js';
import type { NodeRedisClient, RedisClient } from './redis-client.interface.js';

/** Maps the `host:port` that a server announces to the address where it can be reached. */
type AddressMap =
  | NonNullable<RedisOptions['natMap']>
  | ((address: string) => { readonly host: string; readonly port: number } | null | undefined);

/**
 * ioredis options for a connection. Lists may be readonly, and `tls: true` means `tls: {}`.
 *
 * @publicApi
 */
export type RedisConnectionOptions = Omit<RedisOptions, 'natMap' | 'sentinels' | 'tls'> & {
  /** Where this app reaches servers and Sentinels. */
  readonly natMap?: AddressMap | undefined;
  /** Some of the Sentinels that know the master. */
  readonly sentinels?: readonly Partial<SentinelAddress>[] | undefined;
  /** What `tls.connect()` takes, such as `ca`. */
  readonly tls?: RedisOptions['tls'] | boolean | undefined;
};

/**
 * ioredis options for a Cluster.
 *
 * @publicApi
 */
export type RedisClusterOptions = Omit<ClusterOptions, 'natMap' | 'redisOptions'> & {
  /** Where this app reaches the nodes. */
  readonly natMap?: AddressMap | undefined;
  /** Credentials and TLS settings for all nodes. */
  readonly redisOptions?: RedisConnectionOptions | undefined;
};

/**
 * A Redis Cluster that the module connects to. You can also pass its options to ioredis' `new Cluster()`.
 *
 * @publicApi
 */
export interface ClusterConnection<Options = ClusterOptions> {
  /** At least one node, as in `[{ host, port }]`. The client discovers the others. */
  readonly cluster: readonly (ClusterNode | RedisConnectionOptions)[];
  /** The second argument of ioredis' `Cluster`. */
  readonly options?: Options;
}

/**
 * Where Redis is: a `redis://` or `rediss://` URL, `host:port`, a local port, a socket path, ioredis options (also for
 * Sentinel), a Cluster, or an ioredis or node-redis client. The module only uses a client's settings, and opens its own
 * connections.
 *
 * `'memory:'` keeps the locks in this process, and logs a warning at startup. Services in one process then exclude each
 * other as on one Redis, but other processes are not excluded.
 *
 * @publicApi
 */
export type Connection =
  | string
  | number
  | RedisConnectionOptions
  | ClusterConnection<RedisClusterOptions>
  | RedisClient
  | NodeRedisClient;

/**
 * Options of `RedisLockModule`. Use `RedisLockModuleOptionsInput` instead if a value is a string, as in `ttl: '30s'`.
 *
 * @publicApi
 */
export interface RedisLockModuleOptions {
  /**
   * Where Redis is: a URL, ioredis options, `{ cluster: nodes }`, an ioredis or node-redis client, `'memory:'`, or an
   * array for a quorum.
   *
   * A quorum needs an odd number of different servers, at least three. None may be a Cluster.
   *
   * @default 'redis://127.0.0.1:6379'
   * @see `docs/configuration.md#connection`
   */
  connection?: Connection | readonly Connection[];

  /**
   * The name of this lock service, if the app has several. Inject it with `@InjectRedisLock(name)`.
   *
   * It has to be unique and not empty. Pass it to `forRootAsync()` itself, because the factory cannot return it.
   *
   * @default none
   * @see `docs/configuration.md#several-services`
   */
  name?: string;

  /**
   * The prefix of every key in Redis. Environments that share a Redis each need their own.
   *
   * Choose one that none of your data uses: such data would block a lock, and `forceRelease()` would delete it. With
   * `''`, that goes for the whole database.
   *
   * A string without control characters
   *
   * @default 'lock:'
   */
  keyPrefix?: string;

  /**
   * Default options for all locks, except `signal`, `ticket`, `transaction`, `permits` and `shared`. A call or a
   * decorator can override them.
   *
   * @default none
   */
  defaults?: LockOptions;

  /**
   * How long a shutdown waits for holders and queued callers to finish their work. After that, `lock.signal` aborts
   * with a `LockLostError`. The key stays locked until the work ends or the app has closed.
   *
   * Milliseconds, minimum: 0
   * @default 10_000
   * @see `docs/production.md#shutdown`
   */
  shutdownGrace?: number;

  /**
   * How long after startup the app catches up on missed job ticks, or reports them. With `Infinity`, it never looks for
   * them.
   *
   * A script that boots the app and ends within this time leaves those ticks to your servers. With
   * `nestjs-redis-lock/testing`, the default is 0.
   *
   * Milliseconds, minimum: 0, or `Infinity`
   * @default 2_000
   */
  catchUpDelay?: number;

  /**
   * How many callers in one process may wait for one key. Further callers get a `LockQueueFullError` at once, whatever
   * `onBusy` says. Keep it above your largest burst, including events and callers that wait for a permit.
   *
   * An integer, minimum: 0, or `Infinity`
   * @default Infinity
   */
  maxWaiters?: number;

  /**
   * How long to wait for one reply from Redis.
   *
   * Connecting may take as long again. On a slow network, the default grows to three round trips, up to 9 s. A value
   * that you pass does not grow.
   *
   * Milliseconds, minimum: 50
   * @default 1_000
   */
  commandTimeout?: number;

  /**
   * How many Redis replicas must have a lock before its caller gets it. With a Cluster, a quorum or `'memory:'`, a
   * value above 0 fails at startup.
   *
   * A failover can still lose a lock, but less often. If too few replicas reply in time, the attempt counts as a Redis
   * failure.
   *
   * The wait for replicas lasts at most a quarter of `commandTimeout`, and at most a fifth of the shortest `ttl` in the
   * process. Keep each `ttl` above ten times the round trip to your replicas.
   *
   * An integer, minimum: 0
   * @default 0
   * @see `docs/high-availability.md#lose-fewer-locks-in-a-failover`
   */
  minReplicas?: number;

  /**
   * Whether lock errors from `RedisLockService` become responses such as a 409, as the decorator's errors do.
   *
   * With several services in one app, they do unless all of them set this to `false`.
   *
   * @default true
   */
  exceptionFilter?: boolean;

  /**
   * How often and how long a process may pass a lock among its own callers while other processes wait.
   *
   * Its turn ends when it reaches either limit. Larger values are faster, and smaller ones are fairer.
   *
   * @default { handOvers: 1_000, ms: 40 }
   */
  quantum?: LockQuantum;
}

/**
 * The two limits of the `quantum` option.
 *
 * @publicApi
 */
export interface LockQuantum {
  /**
   * How many times the lock may pass from caller to caller. With `0`, other processes get a chance after every holder.
   *
   * An integer from 0 to 10_000
   * @default 1_000
   */
  handOvers?: number;

  /**
   * The time since the process acquired the lock, or last checked for other processes.
   *
   * Milliseconds, minimum: 0
   * @default 40
   */
  ms?: number;
}

/**
 * Extra options for `forRoot()` and `forRootAsync()`.
 *
 * @publicApi
 */
export interface RedisLockModuleExtras {
  /**
   * Whether the service can be injected in all modules of the app.
   *
   * With `false`, only modules that import this one can inject it.
   *
   * @default true
   */
  isGlobal?: boolean;
}

/**
 * A class that creates the options, for `useClass` and `useExisting`.
 *
 * @typeParam Options - `RedisLockModuleOptionsInput` for a class that returns durations or other strings.
 * @publicApi
 */
export interface RedisLockOptionsFactory<Options = RedisLockModuleOptions> {
  /**
   * Called once, when the app starts. If it throws, the app does not start.
   *
   * @returns the options, without `name`.
   */
  createRedisLockOptions(): Options | Promise<Options>;
}

/**
 * Options of `RedisLockModule.forRootAsync()`. Pass exactly one of `useFactory`, `useClass` and `useExisting`.
 *
 * @typeParam Options - what the factory returns.
 * @publicApi
 */
export interface RedisLockModuleAsyncOptions<Options = RedisLockModuleOptions>
  extends Pick<ModuleMetadata, 'imports'>, RedisLockModuleExtras {
  /**
   * The module's `name` option, which the factory cannot return.
   *
   * @default none
   */
  name?: string;
  /** Injection tokens for the `useFactory` arguments. */
  inject?: any[] | undefined;
  /** Creates the options, once at startup. */
  useFactory?: (...args: any[]) => Options | Promise<Options>;
  /** A class that creates the options. */
  useClass?: Type<RedisLockOptionsFactory<Options>>;
  /** An existing provider that creates the options, from a module in `imports` or a global one. */
  useExisting?: Type<RedisLockOptionsFactory<Options>>;
}

/** Options of ioredis whose numbers and booleans may be strings. */
type WithText<Options> = { [Name in keyof Options]: OrText<Options[Name]> | undefined };

type TlsInput = WithText<TlsOptions> | boolean | string | undefined;

type ServerInput = WithText<Omit<RedisConnectionOptions, 'sentinels' | 'tls' | 'sentinelTLS'>> & {
  readonly sentinels?: readonly WithText<Partial<SentinelAddress>>[] | undefined;
  readonly tls?: TlsInput;
  readonly sentinelTLS?: TlsInput;
};

type ClusterInput = {
  readonly cluster: readonly (ClusterNode | ServerInput)[];
  readonly options?: WithText<Omit<RedisClusterOptions, 'redisOptions'>> & {
    readonly redisOptions?: ServerInput | undefined;
  };
};

/**
 * A `Connection` whose numbers and booleans may be strings, as in `{ port: '6379', tls: 'false' }`.
 *
 * @publicApi
 */
export type ConnectionInput = Connection | ServerInput | ClusterInput;

/**
 * `RedisLockModuleOptions` as the module takes them: times may be durations such as `'30s'`, and all numbers and
 * booleans may be strings, such as environment variables. If a string is empty or invalid, the app does not start.
 *
 * @typeParam Time - what is accepted as a time. With `Duration`, the compiler checks the strings.
 * @publicApi
 */
export interface RedisLockModuleOptionsInput<Time = number | string> extends InputOf<
  Omit<RedisLockModuleOptions, 'connection' | 'keyPrefix' | 'defaults' | 'quantum'>,
  Time
> {
  /**
   * Where Redis is, or an array of servers for a quorum. An explicit `undefined` is an error when the app starts.
   *
   * @default 'redis://127.0.0.1:6379'
   */
  connection?: ConnectionInput | readonly (ConnectionInput | undefined)[] | undefined;

  /**
   * Prefix of all keys in Redis, without control characters. It is used as it is, with any quotes and spaces.
   *
   * @default 'lock:'
   */
  keyPrefix?: string | undefined;

  /**
   * Default options for all locks. `signal`, `ticket`, `transaction`, `permits` and `shared` are not allowed.
   *
   * @default the defaults of `LockOptions`
   */
  defaults?: LockOptionsInput<Time> | undefined;

  /**
   * How processes share a contended lock: fairness versus throughput.
   *
   * @default { handOvers: 1_000, ms: 40 }
   */
  quantum?: InputOf<LockQuantum, Time> | undefined;
}

/**
 * `RedisLockModuleAsyncOptions` as `forRootAsync()` takes them: `isGlobal` and the factory's options may be strings.
 *
 * @typeParam Time - what is accepted as a time.
 * @publicApi
 */
export type RedisLockModuleAsyncOptionsInput<Time = number | string> = Omit<
  RedisLockModuleAsyncOptions<RedisLockModuleOptionsInput<Time>>,
  'isGlobal'
> &
  InputOf<RedisLockModuleExtras>;
