import { Injectable, type DynamicModule, type INestApplicationContext, type Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Cron, ScheduleModule, SchedulerRegistry } from '@nestjs/schedule';
import type { CronJob } from 'cron';
import { OnOneReplica, RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import type { Lock, LockEvent, RedisLockModuleOptions } from 'nestjs-redis-lock';
import { LockTestServer, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { cleanUp } from '../../../support/clean-up.js';
import { deferred } from '../../../support/deferred.js';
import { LONG_TIMEOUTS } from '../../../support/timeouts.mjs';
import { RecordingLogger } from '../../../support/recording-logger.js';
import { closeLater, RootModule } from '../../../support/root-module.js';
import { uniqueKey } from '../../../support/unique-key.js';

export const NAME = 'export';

export type DecoratorOptions = Parameters<typeof OnOneReplica>[1];

/** Makes the lock module of each replica of one fleet. */
export type LockModules = (options: RedisLockModuleOptions) => DynamicModule;

export function modulesOn(connection: RedisLockModuleOptions['connection']): LockModules {
  const shared = { connection, keyPrefix: `${uniqueKey('app')}:`, shutdownGrace: 0, ...LONG_TIMEOUTS };
  return (options) => RedisLockModule.forRoot({ ...shared, ...options });
}

export function testingModules(): LockModules {
  const server = new LockTestServer();
  return (options) => RedisLockTestingModule.forRoot({ ...options, server });
}

export interface Replica {
  readonly app: INestApplicationContext;
  readonly locks: RedisLockService;
  readonly cronJob: CronJob;
  /** Calls the method as the app's own code would. */
  call(): Promise<unknown>;
  /** Does what the timer of `cron` does at this time, and resolves when the call has returned. */
  fire(time: number): Promise<void>;
}

export interface FleetInit {
  /** Default: a stopped `@Cron()` of every second, whose ticks the test fires. */
  readonly schedule?: MethodDecorator;
  /** Decorators between the schedule and `@OnOneReplica()`. */
  readonly between?: readonly MethodDecorator[];
  readonly options?: DecoratorOptions;
  readonly module?: RedisLockModuleOptions;
}

/** Replicas of one app with one job, in this process. */
export class Fleet {
  readonly replicas: Replica[] = [];
  /** Which replica started each run. */
  readonly runs: Replica[] = [];
  readonly events: LockEvent<'job'>[] = [];
  readonly log = new RecordingLogger();
  /** What the job does. */
  work: (lock: Lock, replica: Replica) => unknown = () => 'done';

  constructor(
    private readonly modules: LockModules,
    private readonly init: FleetInit = {},
  ) {}

  /** The warnings about jobs. */
  get warnings(): string[] {
    return this.log.at('warn').filter((line) => /job "|@OnOneReplica/iu.test(line));
  }

  /** The sorted outcomes of all job events, each with its reason, such as `skipped: elsewhere`. */
  get outcomes(): string[] {
    return this.events.map(({ outcome, reason }) => (reason === undefined ? outcome : `${outcome}: ${reason}`)).sort();
  }

  /** Makes the next run last until the returned function is called. */
  blockNextRun(): () => void {
    const { work } = this;
    const end = deferred();
    this.work = () => {
      this.work = work;
      return end.promise;
    };
    cleanUp(() => end.resolve());
    return end.resolve;
  }

  /** Fires the tick on all replicas at the same moment. */
  async fire(time: number, replicas = this.replicas): Promise<void> {
    await Promise.all(replicas.map((replica) => replica.fire(time)));
  }

  async start(count: number, init: FleetInit = {}): Promise<this> {
    for (let started = 0; started < count; started += 1) await this.add(init);
    return this;
  }

  async add(init: FleetInit = {}, providers: Type[] = []): Promise<Replica> {
    const stopped = Cron('* * * * * *', { disabled: true });
    const { schedule = stopped, between = [], options, module = {} } = { ...this.init, ...init };
    const calls: Promise<unknown>[] = [];

    const run = (): unknown => {
      this.runs.push(replica);
      return this.work(replica.locks.current() as Lock, replica);
    };
    class Jobs {
      async run(): Promise<unknown> {
        return run();
      }
    }
    const decorators = [schedule, noteCalls(calls), ...between, OnOneReplica(NAME, options) as MethodDecorator];
    applyDecorators(Jobs.prototype, 'run', decorators);
    Injectable()(Jobs);

    const replica = {} as Replica;
    const watch = (locks: RedisLockService): void => {
      Object.assign(replica, { locks });
      locks.events$.subscribe((event) => event.type === 'job' && this.events.push(event));
    };
    const root = {
      module: RootModule,
      imports: [this.modules(module), ScheduleModule.forRoot()],
      providers: [Jobs, { provide: 'watch', inject: [RedisLockService], useFactory: watch }, ...providers],
    };
    const app = await NestFactory.createApplicationContext(root, { logger: this.log, abortOnError: false });
    closeLater(app);

    const [cronJob] = app.get(SchedulerRegistry).getCronJobs().values();
    const fire = async (time: number): Promise<void> => {
      cronJob!.lastExecution = new Date(time);
      void cronJob!.fireOnTick();
      await calls.at(-1)?.catch(() => undefined);
    };
    this.replicas.push(Object.assign(replica, { app, cronJob, fire, call: () => app.get(Jobs).run() }));
    return replica;
  }
}

export const startReplicas = (count: number, init?: FleetInit): Promise<Fleet> =>
  new Fleet(testingModules(), init).start(count);

export async function stopAll(fleet: Fleet): Promise<void> {
  for (const { app } of fleet.replicas.splice(0)) await app.close();
}

export function jobsWith(...decorators: unknown[]): Type<{ run(): Promise<string> }> {
  class Jobs {
    async run(): Promise<string> {
      return 'done';
    }
  }
  applyDecorators(Jobs.prototype, 'run', decorators as MethodDecorator[]);
  Injectable()(Jobs);
  return Jobs;
}

/** A decorator of an app, which puts its own function around the method and keeps its metadata. */
export function around(wrap: (call: () => Promise<unknown>) => Promise<unknown>): MethodDecorator {
  return (_target, _key, descriptor: PropertyDescriptor) => {
    const method = descriptor.value as () => Promise<unknown>;
    descriptor.value = function (this: object) {
      return wrap(() => method.call(this));
    };
    for (const key of Reflect.getMetadataKeys(method)) {
      Reflect.defineMetadata(key, Reflect.getMetadata(key, method), descriptor.value);
    }
  };
}

function noteCalls(calls: Promise<unknown>[]): MethodDecorator {
  return around((call) => {
    calls.push(call());
    return calls.at(-1)!;
  });
}

/** A decorator that calls the method up to three times, until it succeeds. */
export const Retry = around((call) => call().catch(call).catch(call));

/** The last full second, which is a tick of a job of every second. */
export function lastTick(): number {
  return Math.floor(Date.now() / 1_000) * 1_000;
}

export function nextTick(): number {
  return lastTick() + 1_000;
}
