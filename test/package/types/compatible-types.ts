// Programs build values of our types, as tests and mocks do, and they read them. So a type may only gain optional
// members. The compiler checks this file, in `npm run lint` and `npm run typecheck`.
import type * as Today from 'nestjs-redis-lock';
import type * as Dashboard from 'nestjs-redis-lock/dashboard';
import type * as Telemetry from 'nestjs-redis-lock/opentelemetry';
import type * as Terminus from 'nestjs-redis-lock/terminus';
import type * as Testing from 'nestjs-redis-lock/testing';
import type * as Released from './released-types.js';

type Compatible<Old, New> = [Old] extends [New]
  ? [New] extends [Old]
    ? keyof Old extends keyof New
      ? 'compatible'
      : 'a member was removed'
    : 'a program can no longer read its values'
  : 'a program can no longer build its values';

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
  // This type only maps names to messages, and has no values. It grows with each new channel.
  Assert<Compatible<Released.LockChannels, Pick<Today.LockChannels, keyof Released.LockChannels>>>,
];

/** The check can fail. */
export type Breaks = [
  // @ts-expect-error -- a new required member
  Assert<Compatible<Released.LockInfo, Today.LockInfo & { readonly isStuck: boolean }>>,
  // @ts-expect-error -- a member that was widened
  Assert<Compatible<Released.LockOptions, Today.LockOptionsInput>>,
  // @ts-expect-error -- an optional member that was removed
  Assert<Compatible<Released.LockOptions, Omit<Today.LockOptions, 'label'>>>,
  // @ts-expect-error -- a new case, which a switch of the program lacks
  Assert<Compatible<Released.ReleaseOutcome, Today.ReleaseOutcome | 'unknown'>>,
];
