// Apps that do not fit the grid. Each has one locked method, and returns what it observes.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Get, Param, type INestApplication, type PipeTransform, type Type } from '@nestjs/common';
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter';
import { RedisLockService, WithLock, type LockKeyContext } from 'nestjs-redis-lock';
import { defer, lastValueFrom, Observable, of } from 'rxjs';
import { wrapping } from '../../../support/neighbours.js';
import type { Observation } from '../record-format.js';
import { tenant } from './grid.js';
import { defineWorker, get, nameOf, observe, parameter, startHttpApp, type Scenes, type Worker } from './scenes.js';

const SMALL_APPS: Scenes = {
  'the pipes if metadata catches its read of args': () => lockOfPipes(WithLock('key', { metadata: printArguments })),

  'the pipes if a key function catches its read of args': () =>
    lockOfPipes(WithLock((context: LockKeyContext) => printArguments(context) && 'key')),

  'the calls of an onBusy that catches its read of args': async () => {
    const calls: string[] = [];
    const onBusy = (context: LockKeyContext): number => calls.push(printArguments(context));
    const app = await start(defineWorker([Get(), WithLock('key', { wait: 0, onBusy })], () => 'done'));

    await app.get(RedisLockService).withLock('key', () => get(app));
    return calls.length;
  },

  'the runs of a listener whose async decorator subscribes': () => {
    const subscribing = wrapping(async (call, args) => {
      const result = (await call(args)) as Observable<unknown>;
      result.subscribe();
      return result;
    });
    return runsOfListener([subscribing]);
  },

  'the runs of a listener before the caller of emitAsync() subscribes': () => runsOfListener([]),

  'the context of an Observable whose method calls enterWith()': async () => {
    const work = (): Observable<unknown> => {
      tenant.enterWith('method');
      return defer(() => of(tenant.getStore()));
    };
    const type = defineWorker([WithLock('key')], work, Observable);
    const worker = (await start(type)).get(type);
    return tenant.run('caller', async () => lastValueFrom(await worker.work())).catch(nameOf);
  },

  'a decorated method beside a class that is named like a database': async () => {
    const type = defineWorker([wrapping((call, args) => call(args)), WithLock('key')], () => 'done');
    const { work } = type.prototype;

    await start(type, class UsersDataSource {});
    return type.prototype.work === work ? 'unchanged' : 'replaced';
  },
};

export function observeSmallApps(): Promise<Observation[]> {
  return observe('small apps', SMALL_APPS);
}

/** Serializes the arguments without ever throwing, as a logger does. */
function printArguments({ args }: LockKeyContext): string {
  try {
    return JSON.stringify(args);
  } catch {
    return 'unreadable';
  }
}

async function lockOfPipes(lock: unknown): Promise<string> {
  const pipe: PipeTransform = { transform: () => (app.get(RedisLockService).current() ? 'locked' : 'not locked') };
  const app = await start(defineWorker([Get(), lock, parameter(Param('id', pipe))], (value) => value));
  return get(app);
}

async function runsOfListener(above: readonly MethodDecorator[]): Promise<number> {
  let runs = 0;
  const app = await start(defineWorker([OnEvent('paid'), ...above, WithLock('key')], () => of(++runs), Observable));
  await app.get(EventEmitter2).emitAsync('paid');

  // Read `runs` under the same lock, so that any listener call that has started has also finished.
  await nextTurn();
  return app.get(RedisLockService).withLock('key', () => runs);
}

function start(worker: Worker, ...providers: Type[]): Promise<INestApplication> {
  return startHttpApp({ imports: [EventEmitterModule.forRoot()], controllers: [worker], providers });
}
