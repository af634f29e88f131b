// The exported types as they were released, without their comments. The table "Versions" in MAINTAINING.md lists the
// releases. Programs were compiled against these types, so only add to them: after a release, its new types and members.
import type { ConnectionOptions as TlsOptions } from 'node:tls';
import type { CanActivate, ExecutionContext, ModuleMetadata, Type } from '@nestjs/common';
import type { MeterProvider, TracerProvider } from '@opentelemetry/api';
import type { ClusterNode, ClusterOptions, RedisOptions, SentinelAddress } from 'ioredis';
import type { LockBackendError, LockLostError, LockNotAcquiredError } from 'nestjs-redis-lock';
import type { LockTestServer } from 'nestjs-redis-lock/testing';

export type RedisLockErrorCode =
  | 'LOCK_NOT_ACQUIRED'
  | 'LOCK_LOST'
  | 'LOCK_BACKEND'
  | 'LOCK_REENTRY'
  | 'LOCK_KEY'
  | 'LOCK_QUEUE_FULL'
  | 'LOCK_CLOSED'
  | 'LOCK_NOT_HELD'
  | 'LOCK_OPTIONS';

export type LockLostReason = 'expired' | 'stolen' | 'forced' | 'unreachable' | 'maxHold' | 'shutdown';

export type LockHandOver = 'asked' | 'woken' | 'granted' | 'local';

export interface LockServiceMessage {
  readonly service: string | undefined;
}

export interface LockMessage extends LockServiceMessage {
  readonly label: string | undefined;
  readonly keys: readonly string[];
}

export interface LockAcquireMessage extends LockMessage {
  readonly result?: Lock;
  readonly error?: unknown;
}

export interface LockHeldMessage extends LockMessage {
  readonly fencingToken: number;
  readonly waitedMs: number;
  readonly handOver: LockHandOver;
}

export interface LockReleasedMessage extends LockHeldMessage {
  readonly heldMs: number;
}

export interface LockLostMessage extends LockReleasedMessage {
  readonly reason: LockLostReason;
  readonly error: LockLostError;
}

export interface LockBusyMessage extends LockMessage {
  readonly waitedMs: number;
  readonly error: LockNotAcquiredError;
}

export type LockRefusedReason = 'backend' | 'closed' | 'queueFull' | 'reentry' | 'aborted';

export interface LockRefusedMessage extends LockMessage {
  readonly waitedMs: number;
  readonly reason: LockRefusedReason;
  readonly error: unknown;
}

export interface LockSkippedMessage extends LockMessage {
  readonly target: string;
  readonly reason: 'busy' | 'backend' | 'closed';
}

export interface LockUnprotectedMessage extends LockMessage {
  readonly target: string;
  readonly error: LockBackendError;
}

export interface LockBackendMessage extends LockServiceMessage {
  readonly server: string | undefined;
  readonly error: Error | undefined;
}

export interface LockWakeUpsMessage extends LockServiceMessage {
  readonly error: Error;
}

export interface LockChannels {
  readonly 'nestjs-redis-lock:acquire': LockAcquireMessage;
  readonly 'nestjs-redis-lock:held': LockHeldMessage;
  readonly 'nestjs-redis-lock:released': LockReleasedMessage;
  readonly 'nestjs-redis-lock:lost': LockLostMessage;
  readonly 'nestjs-redis-lock:busy': LockBusyMessage;
  readonly 'nestjs-redis-lock:refused': LockRefusedMessage;
  readonly 'nestjs-redis-lock:skipped': LockSkippedMessage;
  readonly 'nestjs-redis-lock:unprotected': LockUnprotectedMessage;
  readonly 'nestjs-redis-lock:job': LockJobMessage;
  readonly 'nestjs-redis-lock:relayed': LockMessage;
  readonly 'nestjs-redis-lock:backend-down': LockBackendMessage;
  readonly 'nestjs-redis-lock:backend-up': LockBackendMessage;
  readonly 'nestjs-redis-lock:wake-ups-refused': LockWakeUpsMessage;
}

export interface LockHolder {
  readonly owner: string;
  readonly metadata: string | undefined;
  readonly ttl: number;
}

export interface LockInfo {
  readonly key: string;
  readonly ttl: number;
  readonly owner: string;
  readonly metadata: string | undefined;
  readonly permits: number;
  readonly holders: readonly LockHolder[];
  readonly isReleased: boolean;
  readonly waiting: number;
  readonly waitingProcesses: number;
  readonly fencingToken: number | undefined;
  readonly since: number | undefined;
}

export interface ListOptions {
  prefix?: string;
  limit?: number;
}

export interface LockOptions {
  ttl?: number;
  wait?: number;
  backendWait?: number;
  signal?: AbortSignal;
  renew?: boolean;
  maxHold?: number;
  minHold?: number;
  reentry?: 'fail' | 'share' | 'wait';
  release?: 'confirmed' | 'sent';
  metadata?: string;
  label?: string;
  permits?: number;
  shared?: boolean;
  ticket?: string | ((ctx: any) => string | undefined);
}

export interface LeadOptions extends Pick<LockOptions, 'ttl' | 'label' | 'metadata'> {
  signal?: AbortSignal;
}

export type ReleaseOutcome = 'released' | 'expired' | 'stolen';

export interface Lock extends AsyncDisposable {
  readonly key: string;
  readonly keys: readonly string[];
  readonly fencingToken: number;
  readonly signal: AbortSignal;
  readonly isHeld: boolean;
  readonly expiresAt: number;
  readonly waitedMs: number;
  readonly acquiredAt: number;
  readonly isContinued: boolean;
  extend(ttl?: number): Promise<void>;
  handOff(ttl?: number): Promise<string>;
  release(): Promise<ReleaseOutcome>;
  [Symbol.asyncDispose](): Promise<void>;
}

type AddressMap =
  | NonNullable<RedisOptions['natMap']>
  | ((address: string) =>
      | {
          readonly host: string;
          readonly port: number;
        }
      | null
      | undefined);

export type RedisConnectionOptions = Omit<RedisOptions, 'natMap' | 'sentinels' | 'tls'> & {
  readonly natMap?: AddressMap | undefined;
  readonly sentinels?: readonly Partial<SentinelAddress>[] | undefined;
  // The releases say `TlsOptions`, which is this type up to ioredis 6.0. Later versions add the names of profiles.
  // No type can both accept those and hide them from readers, so this one follows ioredis, as version 0.1.0 does.
  readonly tls?: RedisOptions['tls'] | boolean | undefined;
};

export type RedisClusterOptions = Omit<ClusterOptions, 'natMap' | 'redisOptions'> & {
  readonly natMap?: AddressMap | undefined;
  readonly redisOptions?: RedisConnectionOptions | undefined;
};

export interface ClusterConnection<Options = ClusterOptions> {
  readonly cluster: readonly (ClusterNode | RedisConnectionOptions)[];
  readonly options?: Options;
}

export type Connection =
  | string
  | number
  | RedisConnectionOptions
  | ClusterConnection<RedisClusterOptions>
  | RedisClient
  | NodeRedisClient;

export interface RedisLockModuleOptions {
  connection?: Connection | readonly Connection[];
  name?: string;
  keyPrefix?: string;
  defaults?: LockOptions;
  shutdownGrace?: number;
  catchUpDelay?: number;
  maxWaiters?: number;
  commandTimeout?: number;
  minReplicas?: number;
  exceptionFilter?: boolean;
  quantum?: LockQuantum;
}

export interface LockQuantum {
  handOvers?: number;
  ms?: number;
}

export interface RedisLockModuleExtras {
  isGlobal?: boolean;
}

export interface RedisLockOptionsFactory<Options = RedisLockModuleOptions> {
  createRedisLockOptions(): Options | Promise<Options>;
}

export interface RedisLockModuleAsyncOptions<Options = RedisLockModuleOptions>
  extends Pick<ModuleMetadata, 'imports'>, RedisLockModuleExtras {
  name?: string;
  inject?: any[] | undefined;
  useFactory?: (...args: any[]) => Options | Promise<Options>;
  useClass?: Type<RedisLockOptionsFactory<Options>>;
  useExisting?: Type<RedisLockOptionsFactory<Options>>;
}

export interface RedisClient {
  readonly status: string;
  readonly isCluster?: boolean;
  readonly options: {
    readonly keyPrefix?: string | undefined;
    readonly db?: number | undefined;
    readonly username?: string | undefined;
    readonly password?: string | undefined;
    readonly autoResendUnfulfilledCommands?: boolean | undefined;
    readonly enableReadyCheck?: boolean | undefined;
  };
  evalsha(sha: string, numberOfKeys: number, ...args: string[]): Promise<unknown>;
  eval(script: string, numberOfKeys: number, ...args: string[]): Promise<unknown>;
  wait?(replicas: number, milliseconds: number): Promise<unknown>;
  info?(section: string): Promise<unknown>;
  scan?(cursor: string, match: 'MATCH', pattern: string, count: 'COUNT', keys: number): Promise<unknown>;
  duplicate(...args: any[]): RedisClient;
  subscribe(...channels: string[]): Promise<unknown>;
  connect(): Promise<unknown>;
  disconnect(reconnect?: boolean): void;
  quit(): Promise<unknown>;
  on(event: string, listener: (...args: any[]) => void): unknown;
  off(event: string, listener: (...args: any[]) => void): unknown;
}

export interface NodeRedisClient {
  readonly isOpen: boolean;
  readonly isReady?: boolean;
  readonly options?: object | undefined;
  duplicate(overrides?: any): any;
  sendCommand(...args: any[]): Promise<any>;
}

export interface LockKeyContext<Args extends readonly unknown[] = readonly any[]> {
  readonly transport: 'http' | 'rpc' | 'ws' | 'graphql' | 'call';
  readonly args: Args;
  readonly target: string;
  readonly execution: ExecutionContext | undefined;
  readonly request: any;
  readonly params: any;
  readonly query: any;
  readonly body: any;
  readonly headers: any;
  readonly user: any;
  readonly ip: string | undefined;
  readonly data: any;
}

export interface LockBusyContext<Args extends readonly unknown[] = readonly any[]> extends LockKeyContext<Args> {
  readonly error: LockNotAcquiredError;
}

export type LockKey<Args extends readonly unknown[] = readonly any[]> =
  | string
  | readonly string[]
  | ((ctx: LockKeyContext<Args>) => string | readonly string[]);

export interface WithLockOptions<Args extends readonly unknown[] = readonly any[]> extends Omit<
  LockOptions,
  'metadata' | 'ticket'
> {
  metadata?: string | ((ctx: LockKeyContext<Args>) => string | undefined);
  ticket?: string | ((ctx: LockKeyContext<Args>) => string | undefined);
  name?: string;
  onBusy?: 'throw' | 'skip' | ((ctx: LockBusyContext<Args>) => unknown);
  onBackendError?: 'throw' | 'skip' | 'run';
  onLost?: 'continue' | 'reject';
  until?: 'complete' | 'return';
}

type Awaitable =
  | PromiseLike<unknown>
  | { subscribe(...args: any[]): unknown }
  | AsyncIterable<unknown>
  | { getStream(): unknown };

export type WithLockDecoratorFor<Args extends readonly unknown[]> = <
  Method extends (...args: [...Args, ...any[]]) => Awaitable,
>(
  target: object,
  propertyKey: string | symbol,
  descriptor: TypedPropertyDescriptor<Method>,
) => TypedPropertyDescriptor<Method>;

export type RedisLockHealthReason = 'roundTrip' | 'wakeUps' | 'renewals';

export interface RedisLockHealthOptions<DegradedAs extends RedisLockHealth['status'] = RedisLockHealth['status']> {
  slow?: number;
  degradedAs?: DegradedAs;
}

export interface RedisLockHealth<Status extends 'up' | 'degraded' | 'down' = 'up' | 'degraded' | 'down'> {
  readonly status: Status;
  readonly reasons: readonly RedisLockHealthReason[];
  readonly roundTripMs: number;
  readonly wakeUps: 'unopened' | 'opening' | 'open' | 'refused';
  readonly renewalLagMs: number;
  readonly code?: string;
}

export interface RedisLockDashboardOptions extends Pick<ModuleMetadata, 'imports'> {
  guards: readonly (Type<CanActivate> | CanActivate)[];
  decorators?: readonly ClassDecorator[];
  path?: string;
  allowForceRelease?: boolean;
  allowJobControl?: boolean;
  name?: string;
}

export interface RedisLockTelemetryOptions {
  meterProvider?: Pick<MeterProvider, 'getMeter'> | false;
  tracerProvider?: Pick<TracerProvider, 'getTracer'> | false;
}

export interface ProviderOverrides {
  overrideProvider(token: any): {
    useFactory(options: { factory: (...args: any[]) => any; inject?: any[] }): unknown;
  };
}

export interface LocksInMemoryOptions {
  name?: string;
  passThrough?: boolean;
  defaults?: LockOptions;
  server?: LockTestServer;
}

export type RedisLockTestingModuleOptions = Omit<
  RedisLockModuleOptions,
  'connection' | 'keyPrefix' | 'commandTimeout' | 'minReplicas'
> &
  RedisLockModuleExtras & {
    passThrough?: boolean;
    server?: LockTestServer;
  };

export type OnOneReplicaOptions = Omit<WithLockOptions, 'wait' | 'permits' | 'shared' | 'ticket'> & JobOptions;

// Jobs and events, since 0.3.0.

export interface JobOptions {
  catchUp?: number;
  onInterrupted?: 'skip' | 'repeat';
  minHold?: number;
  ttl?: number;
  recordErrorMessage?: boolean;
}

export interface CronJobLike {
  lastDate(): Date | null | undefined;
  readonly cronTime: { getNextDateFrom(start: Date, timeZone?: string): object };
}

export interface AddableCronJob extends CronJobLike {
  addCallback(callback: () => Promise<void>): void;
  start(): void;
  stop(): unknown;
}

export interface RunOnceOptions
  extends JobOptions, Pick<LockOptions, 'maxHold' | 'backendWait' | 'signal' | 'label' | 'metadata'> {
  due: Date | CronJobLike;
}

export interface RunNowOptions {
  due?: Date | undefined;
  wait?: Duration | undefined;
}

export type JobSkipReason = 'elsewhere' | 'overlap' | 'backend' | 'late' | 'clock' | 'closed';

export type RunOnceResult<T> =
  | { readonly ran: true; readonly result: T }
  | { readonly ran: false; readonly reason: JobSkipReason };

export interface RunningJob {
  readonly name: string;
  readonly due: Date;
  readonly attempt: number;
  readonly trigger: 'schedule' | 'catch-up' | 'hand';
  readonly signal: AbortSignal;
}

export interface JobRun {
  readonly due: number;
  readonly startedAt: number;
  readonly endedAt: number | undefined;
  readonly state: 'running' | 'succeeded' | 'failed' | 'interrupted';
  readonly attempt: number;
  readonly owner: string;
  readonly error?: string | undefined;
}

export interface LockJobMessage extends LockServiceMessage {
  readonly job: string;
  readonly label: string;
  readonly outcome: 'succeeded' | 'failed' | 'interrupted' | 'skipped' | 'missed';
  readonly due: number;
  readonly reason?: JobSkipReason | 'down' | undefined;
  readonly attempt?: number | undefined;
  readonly durationMs?: number | undefined;
  readonly error?: unknown;
}

export type LockEventType = Exclude<
  keyof LockChannels extends `nestjs-redis-lock:${infer Type}` ? Type : never,
  'acquire'
>;

export type LockEvent<Type extends LockEventType = LockEventType> = Type extends unknown
  ? LockChannels[`nestjs-redis-lock:${Type}`] & { readonly type: Type }
  : never;

// Options that also take durations and text, since 0.3.0.

export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd' | 'w'}` | `${bigint}` | 'Infinity';

type DurationName =
  | 'ttl'
  | 'wait'
  | 'backendWait'
  | 'maxHold'
  | 'minHold'
  | 'catchUp'
  | 'catchUpDelay'
  | 'shutdownGrace'
  | 'commandTimeout'
  | 'ms'
  | 'slow';

type OrText<Value> = Value extends number | boolean ? Value | string | undefined : Value;

export type InputOf<Options, Time = Duration> = {
  [Name in keyof Options]: Name extends DurationName ? Options[Name] | Time | undefined : OrText<Options[Name]>;
};

export type LockOptionsInput<Time = Duration> = InputOf<LockOptions, Time>;
export type LeadOptionsInput = InputOf<LeadOptions>;
export type ListOptionsInput = InputOf<ListOptions>;
export type WithLockOptionsInput<Args extends readonly unknown[] = readonly any[]> = InputOf<WithLockOptions<Args>>;
export type OnOneReplicaOptionsInput = InputOf<OnOneReplicaOptions>;
export type RunOnceOptionsInput = InputOf<RunOnceOptions>;
export type AddJobOptions = InputOf<Omit<RunOnceOptions, 'due' | 'signal'>>;

type WithText<Options> = { [Name in keyof Options]: OrText<Options[Name]> | undefined };

type TlsInput = WithText<TlsOptions> | boolean | string | undefined;

type ServerInput = WithText<Omit<RedisConnectionOptions, 'sentinels' | 'tls' | 'sentinelTLS'>> & {
  readonly sentinels?: readonly WithText<Partial<SentinelAddress>>[] | undefined;
  readonly tls?: TlsInput;
  readonly sentinelTLS?: TlsInput;
};

interface ClusterInput {
  readonly cluster: readonly (ClusterNode | ServerInput)[];
  readonly options?: WithText<Omit<RedisClusterOptions, 'redisOptions'>> & {
    readonly redisOptions?: ServerInput | undefined;
  };
}

export type ConnectionInput = Connection | ServerInput | ClusterInput;

export interface RedisLockModuleOptionsInput<Time = number | string> extends InputOf<
  Omit<RedisLockModuleOptions, 'connection' | 'keyPrefix' | 'defaults' | 'quantum'>,
  Time
> {
  connection?: ConnectionInput | readonly (ConnectionInput | undefined)[] | undefined;
  keyPrefix?: string | undefined;
  defaults?: LockOptionsInput<Time> | undefined;
  quantum?: InputOf<LockQuantum, Time> | undefined;
}

export type RedisLockModuleAsyncOptionsInput<Time = number | string> = Omit<
  RedisLockModuleAsyncOptions<RedisLockModuleOptionsInput<Time>>,
  'isGlobal'
> &
  InputOf<RedisLockModuleExtras>;

// Since 0.4.0.

export interface RemoveJobOptions {
  keepRecord?: boolean | undefined;
}
