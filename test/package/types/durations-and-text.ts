import type { ConfigService } from '@nestjs/config';
import {
  OnOneReplica,
  RedisLockModule,
  WithLock,
  type Duration,
  type LeadOptions,
  type Lock,
  type LockOptions,
  type LockOptionsInput,
  type OnOneReplicaOptions,
  type RedisLockModuleAsyncOptions,
  type RedisLockModuleOptions,
  type RedisLockModuleOptionsInput,
  type RedisLockOptionsFactory,
  type RedisLockService,
  type WithLockOptions,
} from 'nestjs-redis-lock';
import { RedisLockDashboardModule, type RedisLockDashboardOptions } from 'nestjs-redis-lock/dashboard';
import { RedisLockTelemetryModule } from 'nestjs-redis-lock/opentelemetry';
import type { RedisLockHealthIndicator, RedisLockHealthOptions } from 'nestjs-redis-lock/terminus';
import {
  RedisLockTestingModule,
  useLocksInMemory,
  type LocksInMemoryOptions,
  type ProviderOverrides,
  type RedisLockTestingModuleOptions,
} from 'nestjs-redis-lock/testing';

declare const service: RedisLockService;
declare const health: RedisLockHealthIndicator;
declare const builder: ProviderOverrides;
declare const dashboard: RedisLockDashboardOptions;
declare function numbers(...values: (number | undefined)[]): void;

const { env } = process;

/** Code as users write it. It is never called: the compiler finds the mistakes. */
export const durationsAndText = {
  async 'durations in calls'(lock: Lock, duration: Duration, optional: Duration | undefined): Promise<void> {
    const options: LockOptionsInput = { ttl: '1.5m', wait: '500ms', maxHold: '6h', minHold: '2d', backendWait: '1w' };
    await service.acquire('key', options);
    await service.tryAcquire('key', { ttl: '15000', wait: duration, renew: 'false', permits: '3' });
    await service.withLock<number>('key', { ttl: '30s' }, () => 1);
    await service.lead('key', { ttl: '30s' }, () => 1);
    await Promise.all([lock.extend('30s'), lock.extend(duration), lock.extend(optional), lock.handOff('1h')]);
    await health.check('locks', { slow: '0.5s' });
    WithLock('key', { ttl: '30s', wait: duration });
    OnOneReplica('job', { catchUp: '6h', minHold: '1m', ttl: '30s', maxHold: '1h', backendWait: '5s' });
    await service.runOnce('job', { due: new Date(), catchUp: '6h' }, () => 1);
    useLocksInMemory(builder, { defaults: { wait: '100ms' }, passThrough: env.PASS });

    // @ts-expect-error -- no such unit
    await service.acquire('key', { ttl: '30 sec' });
    // @ts-expect-error -- no such unit
    await service.lead('key', { ttl: '5x' }, () => 1);
    // @ts-expect-error -- no such unit
    await lock.extend('30 sec');
    // @ts-expect-error -- M could mean months
    await lock.handOff('1M');
    // @ts-expect-error -- no such unit
    await health.check('locks', { slow: '5x' });
    // @ts-expect-error -- no such unit
    WithLock('key', { ttl: '5x' });
    // @ts-expect-error -- no such unit
    OnOneReplica('job', { catchUp: '6 hours' });
  },

  'environment variables in the options of modules'(config: ConfigService): void {
    const node = { host: env.HOST, port: env.PORT, db: '2', tls: env.TLS, password: env.PASSWORD };
    RedisLockModule.forRoot({ connection: env.URL, isGlobal: env.GLOBAL, defaults: { ttl: env.TTL } });
    RedisLockModule.forRoot({ connection: [node, node, env.URL], defaults: { ttl: env.TTL ?? '30s', wait: '5s' } });
    RedisLockModule.forRoot({ connection: { sentinels: [{ port: env.PORT }], name: env.NAME, sentinelTLS: env.TLS } });
    RedisLockModule.forRoot({
      connection: { cluster: [node], options: { redisOptions: { tls: { rejectUnauthorized: env.VERIFY } } } },
    });
    RedisLockModule.forRootAsync({
      isGlobal: 'false',
      useFactory: () => ({
        connection: { host: config.get('HOST'), port: config.getOrThrow<string>('PORT'), tls: config.get('TLS') },
        keyPrefix: env.PREFIX,
        defaults: { ttl: config.getOrThrow<string>('TTL'), wait: '5s', renew: config.get<string>('RENEW') },
        quantum: { ms: config.get('MS'), handOvers: env.HAND_OVERS },
        shutdownGrace: config.getOrThrow('GRACE'),
        commandTimeout: config.get('TIMEOUT', '1s'),
        maxWaiters: env.WAITERS,
        exceptionFilter: 'false',
      }),
    });
    RedisLockModule.forRootAsync({ useFactory: async () => Promise.resolve({ shutdownGrace: env.GRACE }) });
    RedisLockTestingModule.forRoot({ defaults: { ttl: env.TTL, wait: '1s' }, passThrough: 'false' });
    RedisLockDashboardModule.forRoot({ ...dashboard, allowForceRelease: env.FORCE, allowJobControl: env.FORCE });
    RedisLockTelemetryModule.forRoot({ meterProvider: env.METRICS, tracerProvider: 'false' });

    class Settings implements RedisLockOptionsFactory<RedisLockModuleOptionsInput> {
      createRedisLockOptions(): RedisLockModuleOptionsInput {
        return { defaults: { ttl: env.TTL, wait: '5s' } };
      }
    }
    RedisLockModule.forRootAsync({ useClass: Settings });
  },

  'wrong literals in the options of modules, also beside variables'(ttl: string): void {
    // @ts-expect-error -- no such unit
    RedisLockModule.forRoot({ shutdownGrace: '30 sec' });
    // @ts-expect-error -- no such unit
    RedisLockModule.forRoot({ defaults: { ttl, wait: '5x', maxHold: '1h' } });
    // @ts-expect-error -- no such unit
    RedisLockModule.forRoot({ defaults: { ttl: env.TTL }, quantum: { ms: '5x' } });
    // @ts-expect-error -- no such unit
    RedisLockModule.forRootAsync({ useFactory: () => ({ defaults: { ttl, wait: '5x' } }) });
    RedisLockModule.forRootAsync({
      // @ts-expect-error -- no such unit
      useFactory: async () => ({ commandTimeout: '5x', keyPrefix: await Promise.resolve('') }),
    });
    // @ts-expect-error -- no such unit
    RedisLockTestingModule.forRoot({ defaults: { ttl: '30 sec' } });
    // @ts-expect-error -- no such option
    RedisLockModule.forRoot({ defaults: { tll: '30s' } });
  },

  async 'the named types still hold numbers, and are still accepted'(
    [lock, lead, decorator, job]: [LockOptions, LeadOptions, WithLockOptions, OnOneReplicaOptions],
    [module, async, factory]: [RedisLockModuleOptions, RedisLockModuleAsyncOptions, RedisLockOptionsFactory],
    [testing, memory, check]: [RedisLockTestingModuleOptions, LocksInMemoryOptions, RedisLockHealthOptions],
  ): Promise<void> {
    numbers(lock.ttl, lock.permits, lead.ttl, decorator.wait, module.shutdownGrace, module.quantum?.ms);
    numbers(testing.defaults?.ttl, memory.defaults?.ttl, check.slow, job.minHold);
    numbers((await async.useFactory?.())?.defaults?.ttl, (await factory.createRedisLockOptions()).commandTimeout);
    await Promise.all([service.acquire('key', lock), service.lead('key', lead, () => 1), health.check('locks', check)]);
    WithLock('key', decorator);
    OnOneReplica('job', job);
    RedisLockModule.forRoot(module);
    RedisLockModule.forRootAsync(async);
    RedisLockTestingModule.forRoot(testing);
    useLocksInMemory(builder, memory);
  },
};
