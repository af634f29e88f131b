// Users both create values of our types (in tests and mocks) and read them (in wrappers). So a type may only gain
// optional members. released-calls.ts covers functions and classes. `npm run typecheck` checks both files.
import type * as Today from 'nestjs-redis-lock';
import type * as Dashboard from 'nestjs-redis-lock/dashboard';
import type * as Telemetry from 'nestjs-redis-lock/opentelemetry';
import type * as Terminus from 'nestjs-redis-lock/terminus';
import type * as Testing from 'nestjs-redis-lock/testing';
import type * as Released from './released-types.js';

/** Checks assignability both ways. That misses some breaking changes, so `BrokenMembers` also compares each member. */
type Compatible<Old, New> = [Old] extends [New]
  ? [New] extends [Old]
    ? [BrokenMembers<Old, New>] extends [never]
      ? 'compatible'
      : BrokenMembers<Old, New>
    : 'a program can no longer read its values'
  : 'a program can no longer build its values';

type BrokenMembers<Old, New, Name = keyof Old> = Name extends keyof Old & keyof New
  ? | ([IsAny<Old[Name]>, IsAny<New[Name]>] extends [true, false] ? [Name, 'is no longer any'] : never)
    | ([IsReadonly<Old, Name>, IsReadonly<New, Name>] extends [false, true] ? [Name, 'became readonly'] : never)
    | (ArgsOf<Old[Name]> extends ArgsOf<New[Name]> ? never : [Name, 'refuses its former arguments'])
  : [Name, 'was removed'];

type IsAny<Value> = 0 extends 1 & Value ? true : false;

type IsReadonly<Type, Name extends keyof Type> =
  (<T>() => T extends Pick<Type, Name> ? 1 : 2) extends <T>() => T extends Readonly<Pick<Type, Name>> ? 1 : 2
    ? true
    : false;

type ArgsOf<Member> = Member extends (...args: infer Args) => unknown ? Args : [];

type Assert<Verdict extends 'compatible'> = Verdict;

export type AllTypes = [
  Assert<Compatible<Released.LockHandOver, Today.LockHandOver>>,
  Assert<Compatible<Released.LockServiceMessage, Today.LockServiceMessage>>,
  Assert<Compatible<Released.LockMessage, Today.LockMessage>>,
  Assert<Compatible<Released.LockAcquireMessage, Today.LockAcquireMessage>>,
  Assert<Compatible<Released.LockHeldMessage, Today.LockHeldMessage>>,
  Assert<Compatible<Released.LockReleasedMessage, Today.LockReleasedMessage>>,
  Assert<Compatible<Released.LockLostMessage, Today.LockLostMessage>>,
  Assert<Compatible<Released.LockBusyMessage, Today.LockBusyMessage>>,
  Assert<Compatible<Released.LockRefusedReason, Today.LockRefusedReason>>,
  Assert<Compatible<Released.LockRefusedMessage, Today.LockRefusedMessage>>,
  Assert<Compatible<Released.LockSkippedMessage, Today.LockSkippedMessage>>,
  Assert<Compatible<Released.LockUnprotectedMessage, Today.LockUnprotectedMessage>>,
  Assert<Compatible<Released.LockBackendMessage, Today.LockBackendMessage>>,
  Assert<Compatible<Released.LockWakeUpsMessage, Today.LockWakeUpsMessage>>,
  Assert<Compatible<Released.LockHolder, Today.LockHolder>>,
  Assert<Compatible<Released.LockInfo, Today.LockInfo>>,
  Assert<Compatible<Released.ListOptions, Today.ListOptions>>,
  Assert<Compatible<Released.LockOptions, Today.LockOptions>>,
  Assert<Compatible<Released.LeadOptions, Today.LeadOptions>>,
  Assert<Compatible<Released.ReleaseOutcome, Today.ReleaseOutcome>>,
  Assert<Compatible<Released.Lock, Today.Lock>>,
  Assert<Compatible<Released.RedisConnectionOptions, Today.RedisConnectionOptions>>,
  Assert<Compatible<Released.RedisClusterOptions, Today.RedisClusterOptions>>,
  Assert<Compatible<Released.ClusterConnection, Today.ClusterConnection>>,
  Assert<Compatible<Released.Connection, Today.Connection>>,
  Assert<Compatible<Released.RedisLockModuleOptions, Today.RedisLockModuleOptions>>,
  Assert<Compatible<Released.LockQuantum, Today.LockQuantum>>,
  Assert<Compatible<Released.RedisLockModuleExtras, Today.RedisLockModuleExtras>>,
  Assert<Compatible<Released.RedisLockOptionsFactory, Today.RedisLockOptionsFactory>>,
  Assert<Compatible<Released.RedisLockModuleAsyncOptions, Today.RedisLockModuleAsyncOptions>>,
  Assert<Compatible<Released.RedisClient, Today.RedisClient>>,
  Assert<Compatible<Released.NodeRedisClient, Today.NodeRedisClient>>,
  Assert<Compatible<Released.LockKeyContext, Today.LockKeyContext>>,
  Assert<Compatible<Released.LockBusyContext, Today.LockBusyContext>>,
  Assert<Compatible<Released.LockKey, Today.LockKey>>,
  Assert<Compatible<Released.WithLockOptions, Today.WithLockOptions>>,
  Assert<Compatible<Released.RedisLockHealthReason, Terminus.RedisLockHealthReason>>,
  Assert<Compatible<Released.RedisLockHealthOptions, Terminus.RedisLockHealthOptions>>,
  Assert<Compatible<Released.RedisLockHealth, Terminus.RedisLockHealth>>,
  Assert<Compatible<Released.RedisLockDashboardOptions, Dashboard.RedisLockDashboardOptions>>,
  Assert<Compatible<Released.RedisLockTelemetryOptions, Telemetry.RedisLockTelemetryOptions>>,
  Assert<Compatible<Released.ProviderOverrides, Testing.ProviderOverrides>>,
  Assert<Compatible<Released.LocksInMemoryOptions, Testing.LocksInMemoryOptions>>,
  Assert<Compatible<Released.RedisLockTestingModuleOptions, Testing.RedisLockTestingModuleOptions>>,
  Assert<Compatible<Released.OnOneReplicaOptions, Today.OnOneReplicaOptions>>,
  Assert<Compatible<Released.LockChannels, Today.LockChannels>>,
  Assert<Compatible<Released.RedisLockErrorCode, Today.RedisLockErrorCode>>,
  Assert<Compatible<Released.LockLostReason, Today.LockLostReason>>,
  Assert<Compatible<Released.JobOptions, Today.JobOptions>>,
  Assert<Compatible<Released.CronJobLike, Today.CronJobLike>>,
  Assert<Compatible<Released.AddableCronJob, Today.AddableCronJob>>,
  Assert<Compatible<Released.RunOnceOptions, Today.RunOnceOptions>>,
  Assert<Compatible<Released.RunNowOptions, Today.RunNowOptions>>,
  Assert<Compatible<Released.JobSkipReason, Today.JobSkipReason>>,
  Assert<Compatible<Released.RunningJob, Today.RunningJob>>,
  Assert<Compatible<Released.JobRun, Today.JobRun>>,
  Assert<Compatible<Released.LockJobMessage, Today.LockJobMessage>>,
  // A new event type would widen the next two unions, and break a user's exhaustive `switch`.
  Assert<Compatible<Released.LockEventType, Today.LockEventType>>,
  Assert<Compatible<Released.LockEvent, Today.LockEvent>>,
  Assert<Compatible<Released.Duration, Today.Duration>>,
  Assert<Compatible<Released.LockOptionsInput, Today.LockOptionsInput>>,
  Assert<Compatible<Released.LeadOptionsInput, Today.LeadOptionsInput>>,
  Assert<Compatible<Released.ListOptionsInput, Today.ListOptionsInput>>,
  Assert<Compatible<Released.WithLockOptionsInput, Today.WithLockOptionsInput>>,
  Assert<Compatible<Released.OnOneReplicaOptionsInput, Today.OnOneReplicaOptionsInput>>,
  Assert<Compatible<Released.RunOnceOptionsInput, Today.RunOnceOptionsInput>>,
  Assert<Compatible<Released.AddJobOptions, Today.AddJobOptions>>,
  Assert<Compatible<Released.RemoveJobOptions, Today.RemoveJobOptions>>,
  Assert<Compatible<Released.ConnectionInput, Today.ConnectionInput>>,
  Assert<Compatible<Released.RedisLockModuleOptionsInput, Today.RedisLockModuleOptionsInput>>,
  Assert<Compatible<Released.RedisLockModuleAsyncOptionsInput, Today.RedisLockModuleAsyncOptionsInput>>,

  // Generic types, with type arguments.
  Assert<Compatible<Released.RunOnceResult<string>, Today.RunOnceResult<string>>>,
  Assert<Compatible<Released.LockEvent<'lost'>, Today.LockEvent<'lost'>>>,
  Assert<Compatible<Released.LockKey<[id: string]>, Today.LockKey<[id: string]>>>,
  Assert<Compatible<Released.LockKeyContext<[id: string]>, Today.LockKeyContext<[id: string]>>>,
  Assert<Compatible<Released.LockBusyContext<[id: string]>, Today.LockBusyContext<[id: string]>>>,
  Assert<Compatible<Released.WithLockOptions<[id: string]>, Today.WithLockOptions<[id: string]>>>,
  Assert<Compatible<Released.WithLockOptionsInput<[id: string]>, Today.WithLockOptionsInput<[id: string]>>>,
  Assert<Compatible<Released.WithLockDecoratorFor<[id: string]>, Today.WithLockDecoratorFor<[id: string]>>>,
  Assert<Compatible<Released.ClusterConnection<bigint>, Today.ClusterConnection<bigint>>>,
  Assert<Compatible<Released.RedisLockOptionsFactory<bigint>, Today.RedisLockOptionsFactory<bigint>>>,
  Assert<Compatible<Released.RedisLockModuleAsyncOptions<bigint>, Today.RedisLockModuleAsyncOptions<bigint>>>,
  Assert<Compatible<Released.LockOptionsInput<bigint>, Today.LockOptionsInput<bigint>>>,
  Assert<Compatible<Released.RedisLockModuleOptionsInput<bigint>, Today.RedisLockModuleOptionsInput<bigint>>>,
  Assert<Compatible<Released.RedisLockModuleAsyncOptionsInput<bigint>, Today.RedisLockModuleAsyncOptionsInput<bigint>>>,
  Assert<Compatible<Released.RedisLockHealth<'up'>, Terminus.RedisLockHealth<'up'>>>,
  Assert<Compatible<Released.RedisLockHealthOptions<'up'>, Terminus.RedisLockHealthOptions<'up'>>>,

  // Nested types without a name.
  Assert<Compatible<Released.RedisClient['options'], Today.RedisClient['options']>>,
  Assert<Compatible<Released.CronJobLike['cronTime'], Today.CronJobLike['cronTime']>>,
];

/** Examples of breaking changes, which prove that `Compatible` detects them. */
export type Breaks = [
  // @ts-expect-error -- a new required member
  Assert<Compatible<Released.LockInfo, Today.LockInfo & { readonly isStuck: boolean }>>,
  // @ts-expect-error -- a member that was widened
  Assert<Compatible<Released.LockOptions, Today.LockOptionsInput>>,
  // @ts-expect-error -- an optional member that was removed
  Assert<Compatible<Released.LockOptions, Omit<Today.LockOptions, 'label'>>>,
  // @ts-expect-error -- a new case, which a switch of the program lacks
  Assert<Compatible<Released.ReleaseOutcome, Today.ReleaseOutcome | 'unknown'>>,
  // @ts-expect-error -- a member that a program can no longer assign
  Assert<Compatible<Released.LockOptions, Readonly<Today.LockOptions>>>,
  // @ts-expect-error -- a member whose properties a program can no longer read
  Assert<Compatible<{ user: any }, { user: unknown }>>,
  // @ts-expect-error -- a parameter that was narrowed
  Assert<Compatible<{ extend(ttl?: number | string): void }, { extend(ttl?: number): void }>>,
];
