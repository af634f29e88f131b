// A replica that runs the jobs of the variable PLAN, and prints what happens as lines of JSON. See replica-fleet.ts.
import 'reflect-metadata';
import { subscribe } from 'node:diagnostics_channel';
import { setTimeout as sleep } from 'node:timers/promises';
import { Inject, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Cron, Interval, ScheduleModule } from '@nestjs/schedule';
import type * as Library from 'nestjs-redis-lock';
import type { JobPlan, Line, ReplicaPlan } from './replica-fleet.js';

const plan = JSON.parse(process.env.PLAN ?? '') as ReplicaPlan;

const { Date: RealDate } = globalThis;

function print(line: Omit<Line, 'at'>): void {
  console.log(JSON.stringify({ ...line, at: RealDate.now() }));
}

function shiftClock(ms: number): void {
  const now = (): number => RealDate.now() + ms;
  globalThis.Date = new Proxy(RealDate, {
    construct: (_, args) => Reflect.construct(RealDate, args.length === 0 ? [now()] : args) as Date,
    get: (_, name) => (name === 'now' ? now : (Reflect.get(RealDate, name) as unknown)),
  });
}

if (plan.clockAhead !== undefined) shiftClock(plan.clockAhead);

const { OnOneReplica, RedisLockModule, RedisLockService } =
  plan.library === undefined ? await import('nestjs-redis-lock') : ((await import(plan.library)) as typeof Library);

function providerOf({ name, schedule, options, work = 0 }: JobPlan): new (locks: Library.RedisLockService) => object {
  const scheduled = typeof schedule === 'number' ? Interval(schedule) : Cron(schedule, { timeZone: 'UTC' });

  class Job {
    constructor(@Inject(RedisLockService) private readonly locks: Library.RedisLockService) {}

    @scheduled
    @OnOneReplica(name, options)
    async run(): Promise<void> {
      const { due, attempt } = (await this.locks.lastRun(name)) ?? { due: NaN, attempt: NaN };
      print({ kind: 'began', job: name, due, attempt });

      if (work === 'kills its process') process.kill(process.pid, 'SIGKILL');
      if (work === 'hangs in its first attempt' && attempt === 1) await new Promise(() => undefined);
      if (typeof work === 'number' && work > 0) await sleep(work);
      print({ kind: 'finished', job: name, due, attempt });
    }
  }
  return Job;
}

subscribe('nestjs-redis-lock:job', (message) => {
  const { job, outcome, due, attempt, reason } = message as Library.LockJobMessage;
  print({ kind: outcome, job, due, attempt, reason });
});

@Module({
  imports: [ScheduleModule.forRoot(), RedisLockModule.forRoot(plan.module)],
  providers: plan.jobs.map(providerOf),
})
class Replica {}

const logger = {
  log: () => undefined,
  warn: (text: unknown) => print({ kind: 'warning', text: String(text) }),
  error: (text: unknown) => print({ kind: 'error', text: String(text) }),
};
const app = await NestFactory.createApplicationContext(Replica, { logger, abortOnError: false });
app.enableShutdownHooks(['SIGTERM']);

async function printLocks(): Promise<void> {
  const keys: string[] = [];
  for await (const { key } of app.get(RedisLockService).list()) keys.push(key);
  print({ kind: 'list', keys });
}

process.on('SIGUSR2', () => void printLocks());
print({ kind: 'started' });
