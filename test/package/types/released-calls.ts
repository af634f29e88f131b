// Uses the exported functions and classes as programs could in the releases that the table "Versions" in MAINTAINING.md
// lists. A function may accept more than it did, and a class may gain members. Only add to this file. Nothing runs it.
import type { DynamicModule, ExceptionFilter, InjectionToken, NestInterceptor, Type } from '@nestjs/common';
import type { ClusterNode, ClusterOptions, RedisOptions } from 'ioredis';
import * as Today from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { RedisLockTelemetryModule } from 'nestjs-redis-lock/opentelemetry';
import { RedisLockHealthIndicator } from 'nestjs-redis-lock/terminus';
import { LockTestControl, LockTestServer, RedisLockTestingModule, useLocksInMemory } from 'nestjs-redis-lock/testing';
import type { Observable } from 'rxjs';
import type * as Released from './released-types.js';

/** Any value of the type. */
declare function some<Value>(): Value;

/** Compiles if the value has the type. */
declare function is<Value>(value: Value): void;

declare const locks: Today.RedisLockService;
declare const name: string;
declare const key: string | readonly string[];
declare const body: (lock: Released.Lock) => number | PromiseLike<number>;
declare const job: (lock: Released.Lock, run: Released.RunningJob) => number | PromiseLike<number>;

export const RELEASED_CALLS = {
  locks(options: Released.LockOptionsInput, leadOptions: Released.LeadOptionsInput, lock: Today.Lock): void {
    is<Promise<Released.Lock>[]>([locks.acquire(key), locks.acquire(key, options)]);
    is<Promise<Released.Lock | null>[]>([locks.tryAcquire(key), locks.tryAcquire(key, options)]);
    is<Promise<number>[]>([
      locks.withLock(key, body),
      locks.withLock(key, body, options),
      locks.withLock(key, options, body),
    ]);
    is<Promise<void>[]>([
      locks.lead(name, body),
      locks.lead(name, body, leadOptions),
      locks.lead(name, leadOptions, body),
    ]);
    is<Promise<void>>(lock.extend(some<Released.Duration>()));
    is<Promise<string>>(lock.handOff(some<Released.Duration>()));
    locks.assertLocked();
    locks.assertLocked(name);
    is<(Released.Lock | undefined)[]>([locks.current(), locks.current(name)]);
    is<Promise<Released.LockInfo | null>>(locks.inspect(name));
    is<AsyncIterable<Released.LockInfo>[]>([locks.list(), locks.list(some<Released.ListOptionsInput>())]);
    is<Promise<boolean>>(locks.forceRelease(name));
    is<Observable<Released.LockEvent>>(locks.events$);
  },

  jobs(): void {
    is<Promise<Released.RunOnceResult<number>>>(locks.runOnce(name, some<Released.RunOnceOptionsInput>(), job));
    is<Promise<Released.RunOnceResult<unknown>>[]>([
      locks.runNow(name),
      locks.runNow(name, some<Released.RunNowOptions>()),
    ]);
    locks.addJob(name, some<Released.AddableCronJob>(), some<Released.AddJobOptions>(), job);
    is<Promise<void>>(locks.removeJob(name));
    is<Promise<void>>(locks.removeJob(name, some<Released.RemoveJobOptions>()));
    is<Released.RunningJob | undefined>(locks.currentRun());
    is<Promise<Released.JobRun | null>>(locks.lastRun(name));
  },

  /** `Parameters` sees only the last overload of a method, so the order of overloads is public. */
  'wrappers of the service'(): void {
    is<[typeof key, (Released.LockOptions | undefined)?]>(
      some<Parameters<typeof locks.acquire | typeof locks.tryAcquire>>(),
    );
    is<Released.LockOptions>(some<Parameters<typeof locks.withLock>[1]>());
    is<Released.LeadOptions>(some<Parameters<typeof locks.lead>[1]>());
    is<(lock: Released.Lock) => unknown>(some<Parameters<typeof locks.runOnce>[2]>());
  },

  decorators(): unknown {
    is<MethodDecorator>(some<Today.WithLockDecorator<unknown>>());
    is<Released.WithLockDecoratorFor<[]>>(some<Today.OnOneReplicaDecorator>());
    is<ParameterDecorator[]>([Today.CurrentLock(), Today.CurrentRun()]);
    is<(ParameterDecorator & PropertyDecorator)[]>([Today.InjectRedisLock(), Today.InjectRedisLock(name)]);
    is<string>(Today.lockKey`order:${some<string | number | boolean | bigint>()}`);

    class Orders {
      @Today.WithLock(key)
      @Today.WithLock('order:{0}', some<Released.WithLockOptionsInput>())
      @Today.WithLock(some<Released.LockKey>(), some<Released.WithLockOptionsInput>())
      @Today.WithLock<[id: string]>(({ args }) => args[0], some<Released.WithLockOptionsInput<[id: string]>>())
      @some<Today.WithLockDecorator<(id: string) => Promise<void>, 'order:{0}'>>()
      async pay(_id: string): Promise<void> {}

      @Today.OnOneReplica(name)
      @Today.OnOneReplica(name, some<Released.OnOneReplicaOptionsInput>())
      async remind(): Promise<void> {}
    }
    return Orders;
  },

  modules(extras: Released.InputOf<Released.RedisLockModuleExtras>): void {
    is<DynamicModule[]>([
      Today.RedisLockModule.forRoot(),
      Today.RedisLockModule.forRoot({ ...some<Released.RedisLockModuleOptionsInput>(), ...extras }),
      Today.RedisLockModule.forRootAsync(some<Released.RedisLockModuleAsyncOptionsInput>()),
      RedisLockDashboardModule.forRoot(some<Released.InputOf<Released.RedisLockDashboardOptions>>()),
      RedisLockTelemetryModule.forRoot(),
      RedisLockTelemetryModule.forRoot(some<Released.RedisLockTelemetryOptions>()),
      RedisLockTelemetryModule.forRoot(some<Record<'meterProvider' | 'tracerProvider', true | string | undefined>>()),
    ]);
    // Version 0.1.0 took the types of ioredis.
    is<Today.Connection>(some<RedisOptions | { cluster: readonly ClusterNode[]; options?: ClusterOptions }>());
    is<InjectionToken<Today.RedisLockService>[]>([Today.getRedisLockToken(), Today.getRedisLockToken(name)]);
    is<Type<ExceptionFilter>>(Today.RedisLockExceptionFilter);
    is<Type<NestInterceptor>>(Today.WithLockInterceptor);
  },

  terminus(slow: Released.Duration): void {
    const health = new RedisLockHealthIndicator(locks);
    is<Promise<{ locks: Released.RedisLockHealth }>>(health.check());
    is<Promise<{ own: Released.RedisLockHealth<'up' | 'down'> }>>(health.check('own', { slow, degradedAs: 'down' }));
  },

  testing(builder: Released.ProviderOverrides, defaults: Released.LockOptionsInput): void {
    type Input<Options> = Released.InputOf<Omit<Options, 'defaults'>>;
    is<DynamicModule[]>([
      RedisLockTestingModule.forRoot(),
      RedisLockTestingModule.forRoot({ ...some<Input<Released.RedisLockTestingModuleOptions>>(), defaults }),
    ]);
    is<LockTestControl>(useLocksInMemory(builder, { ...some<Input<Released.LocksInMemoryOptions>>(), defaults }));
    is<LockTestServer>(new LockTestServer());
    is<string>(LockTestControl.token(name));

    const control = useLocksInMemory(builder);
    control.busy(name);
    control.free(name);
    control.fail();
    control.recover();
    is<Promise<boolean>>(control.lose(name));
  },

  errors(init: { key: string; cause: unknown }, reason: Released.LockLostReason): void {
    is<Error & { code: Released.RedisLockErrorCode; key: string | undefined }>(some<Today.RedisLockError>());
    is<{ code: 'LOCK_BACKEND' }[]>([
      Today.LockBackendError,
      new Today.LockBackendError(name),
      new Today.LockBackendError(name, init),
    ]);
    is<{ code: 'LOCK_KEY' }[]>([Today.LockKeyError, new Today.LockKeyError(name), new Today.LockKeyError(name, init)]);
    is<{ code: 'LOCK_CLOSED' }[]>([
      Today.LockClosedError,
      new Today.LockClosedError(),
      new Today.LockClosedError(name),
    ]);
    is<{ code: 'LOCK_NOT_HELD' }[]>([
      Today.LockNotHeldError,
      new Today.LockNotHeldError(),
      new Today.LockNotHeldError(name, name),
    ]);
    is<{ code: 'LOCK_QUEUE_FULL' }[]>([Today.LockQueueFullError, new Today.LockQueueFullError(name, 1)]);
    is<{ code: 'LOCK_REENTRY' }[]>([Today.LockReentryError, new Today.LockReentryError(name)]);

    const lost = new Today.LockLostError({ ...init, reason });
    is<{ code: 'LOCK_LOST' }[]>([Today.LockLostError, lost]);
    is<Released.LockLostReason>(lost.reason);

    const times = some<{ waitedMs: number; retryAfterMs: number | undefined }>();
    const notAcquired = new Today.LockNotAcquiredError({ ...init, ...times });
    is<Today.LockNotAcquiredError>(
      new Today.LockNotAcquiredError({ ...init, ...times, block: some<string | undefined>() }),
    );
    is<{ code: 'LOCK_NOT_ACQUIRED' }[]>([Today.LockNotAcquiredError, notAcquired]);
    is<typeof times>(notAcquired);

    const mistake = some<{ message: string } | { value: string; remedy: string }>();
    const wrongOption = new Today.RedisLockOptionsError({ option: name, ...mistake });
    is<{ code: 'LOCK_OPTIONS' }[]>([Today.RedisLockOptionsError, wrongOption]);
    is<string>(wrongOption.option);
  },
};
