// What the manual promises about an app's start and shutdown. This file also runs without Jest: see program.ts.
import { once } from 'node:events';
import type { INestApplication, Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Cron, Interval, Timeout } from '@nestjs/schedule';
import { Redis } from 'ioredis';
import { CurrentRun, OnOneReplica, RedisLockService, type RunningJob } from 'nestjs-redis-lock';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { deferred } from '../../../support/deferred.js';
import { DISTANT_PATTERN } from '../../../support/distant-tick.js';
import { eventually } from '../../../support/eventually.js';
import { Dice } from '../../../support/random.mjs';
import { HANG_TIMEOUT_MS, LONG_TIMEOUTS } from '../../../support/timeouts.mjs';
import { uniqueKey } from '../../../support/unique-key.js';
import { randomGraph, type Hook } from './random-graph.js';

const GRAPHS = Number(process.env.GRAPHS ?? 40);
const APPS_AT_ONCE = 20;

/** Starts and closes one random app for each seed from `firstSeed` on. Returns a line for each broken promise. */
export async function brokenPromises(redisUrl: string, firstSeed: number): Promise<string[]> {
  const redis = new Redis(redisUrl);
  const seeds = Array.from({ length: GRAPHS }, (_, index) => firstSeed + index).values();
  const lines: string[] = [];

  const checkApps = async (): Promise<void> => {
    for (const seed of seeds) {
      const check = new AppCheck(redis);
      await check.run(new Dice(seed), redisUrl).catch((error: unknown) => check.broken.add(String(error)));
      for (const promise of check.broken) lines.push(`SEED=${seed} GRAPHS=1: ${promise}`);
    }
  };
  await Promise.all(Array.from({ length: APPS_AT_ONCE }, checkApps));

  redis.disconnect();
  return lines;
}

/** The life of one app, which has jobs, a leader, and a holder that is still working when the shutdown begins. */
class AppCheck {
  readonly broken = new Set<string>();

  readonly #keyPrefix = `${uniqueKey('graph')}:`;
  readonly #jobsThatRan = new Set<string>();
  /** The classes that have started, and whose `beforeApplicationShutdown()` has not run yet. */
  readonly #openClasses = new Set<string>();
  readonly #gracePeriod = deferred();
  #locks!: RedisLockService;
  #leaderSignal: AbortSignal | undefined;
  #holder: 'absent' | 'working' | 'done' = 'absent';

  constructor(private readonly redis: Redis) {}

  async run(dice: Dice, connection: string): Promise<void> {
    const timeouts = { ...LONG_TIMEOUTS, catchUpDelay: 0, shutdownGrace: HANG_TIMEOUT_MS };
    const root = randomGraph(dice, {
      client: new Redis(connection),
      options: { connection, keyPrefix: this.#keyPrefix, ...timeouts },
      jobs: this.#jobs(),
      onHook: (hook, className) => this.#onHook(hook, className),
    });
    const app = await NestFactory.create(root, { logger: false, abortOnError: false });
    this.#locks = app.get(RedisLockService);

    try {
      await (dice.chance(0.5) ? app.listen(0, '127.0.0.1') : app.init());
      await this.#checkJobs();
    } finally {
      await this.#checkShutdown(app);
    }
  }

  #jobs(): Type {
    const jobs: Type = class Jobs {};
    const schedules = {
      cron: Cron('* * * * * *'),
      interval: Interval(1_000),
      timeout: Timeout(1_000),
      yearly: Cron(DISTANT_PATTERN),
    };

    for (const [name, schedule] of Object.entries(schedules)) {
      jobs.prototype[name] = async ({ trigger }: RunningJob) => {
        this.#jobsThatRan.add(name);
        this.#expect('a tick does not count as a manual call, which each replica would run', trigger !== 'hand');
      };
      CurrentRun()(jobs.prototype, name, 0);
      applyDecorators(jobs.prototype, name, [schedule, OnOneReplica(name) as MethodDecorator]);
    }
    return jobs;
  }

  async #onHook(hook: Hook, className: string): Promise<void> {
    if (hook === 'onApplicationShutdown')
      this.#expect('holders finish before a database closes', this.#holder === 'done');

    await this.#expectToResolve(
      `locks work in ${hook}()`,
      this.#locks.withLock(className, () => undefined),
    );

    if (hook === 'onApplicationBootstrap') {
      this.#openClasses.add(className);
      this.#expect('jobs only look for missed ticks after the start', !(await this.#hasYearlyRecord()));
    } else if (hook === 'onModuleDestroy') {
      this.#expect('a leader is notified when the shutdown begins', this.#leaderSignal?.aborted === true);
    } else if (hook === 'beforeApplicationShutdown') {
      this.#openClasses.delete(className);
      if (this.#openClasses.size === 0) this.#gracePeriod.resolve();
    }
  }

  async #checkJobs(): Promise<void> {
    await Promise.all([
      ...['cron', 'interval', 'timeout'].map((name) =>
        this.#expectToResolve(
          `the ${name} job runs`,
          eventually(() => this.#jobsThatRan.has(name)),
        ),
      ),
      this.#expectToResolve(
        'jobs look for missed ticks',
        eventually(() => this.#hasYearlyRecord()),
      ),
    ]);
  }

  /** The yearly job never fires, so only its search for missed ticks writes a record. */
  async #hasYearlyRecord(): Promise<boolean> {
    return (await this.redis.keys(`*${this.#keyPrefix}yearly*`)).length > 0;
  }

  async #checkShutdown(app: INestApplication): Promise<void> {
    const leader = this.#locks.lead('leader', async ({ signal }) => {
      this.#leaderSignal = signal;
      await once(signal, 'abort');
    });
    const holder = this.#locks.withLock('holder', () => this.#workDuringShutdown());
    const ended = this.#expectToResolve('holders finish their work', Promise.all([leader, holder]));
    await eventually(() => this.#leaderSignal !== undefined && this.#holder === 'working').finally(() => app.close());
    await ended;

    const left = await this.redis.exists(`${this.#keyPrefix}leader`, `${this.#keyPrefix}holder`);
    this.#expect('no lock is left', left === 0);
  }

  async #workDuringShutdown(): Promise<void> {
    this.#holder = 'working';
    await this.#gracePeriod.promise;
    // A shutdown that did not wait would reach `onApplicationShutdown()` during these round trips.
    for (let step = 0; step < 5; step += 1) await this.#locks.withLock(`step:${step}`, () => undefined);
    this.#holder = 'done';
  }

  #expect(promise: string, isKept: boolean): void {
    if (!isKept) this.broken.add(promise);
  }

  async #expectToResolve(promise: string, work: Promise<unknown>): Promise<void> {
    await work.catch((error: unknown) => this.broken.add(`${promise} (${String(error)})`));
  }
}
