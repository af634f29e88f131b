// Decorators above the lock that delete, extend or copy the metadata below it.
import { Get, SetMetadata, type INestApplication } from '@nestjs/common';
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter';
import { ScheduleModule, SchedulerRegistry } from '@nestjs/schedule';
import { WithLock } from 'nestjs-redis-lock';
import { wrappingBare } from '../../../support/neighbours.js';
import type { Observation } from '../record-format.js';
import { schedule } from './callers.js';
import { defineWorker, get, observe, settle, startHttpApp, type Scenes, type Worker } from './scenes.js';

const bareProxy = wrappingBare((call, args) => call(args), 'Proxy');

const SCENES: Scenes = {
  'deletes the route': async () => {
    const worker = defineWorker([deleting(/^path$/u), WithLock('key'), Get()], async () => 'the route responds');
    return get(await start(worker));
  },

  'deletes the route below a Proxy': async () => {
    const decorators = [bareProxy, deleting(/^path$/u), WithLock('key'), Get()];
    return get(await start(defineWorker(decorators, async () => 'the route responds')));
  },

  'deletes the schedule': async () => {
    const worker = defineWorker([deleting(/^SCHEDULE/u), WithLock('key'), schedule('report')], async () => undefined);
    return `scheduled jobs: ${(await start(worker)).get(SchedulerRegistry).getCronJobs().size}`;
  },

  'deletes the listener': () => runsOfEvent([deleting(/^EVENT_LISTENER/u), WithLock('key'), OnEvent('paid')]),

  'is a Proxy between two listeners': () => runsOfEvent([OnEvent('paid'), bareProxy, WithLock('key'), OnEvent('paid')]),

  'is a Proxy that copies only missing metadata': async () => {
    const copied: unknown[] = [];
    const copyingMissing: MethodDecorator = (target, name, descriptor: PropertyDescriptor) => {
      const inner = descriptor.value;
      bareProxy(target, name, descriptor);
      for (const key of Reflect.getMetadataKeys(inner)) {
        if (Reflect.hasMetadata(key, descriptor.value)) continue;
        Reflect.defineMetadata(key, Reflect.getMetadata(key, inner), descriptor.value);
        copied.push(key);
      }
    };
    const worker = defineWorker([copyingMissing, WithLock('key'), SetMetadata('role', 'admin')], async () => undefined);
    await start(worker);

    const role = Reflect.getMetadata('role', worker.prototype.work);
    return `${copied.includes('role') ? 'copies' : 'does not copy'} the role; the method has ${role ?? 'none'}`;
  },
};

export function observeMetadata(): Promise<Observation[]> {
  return observe('a decorator above the lock', SCENES);
}

/** Returns a decorator that deletes matching metadata. Apps do this to disable a method in production. */
function deleting(pattern: RegExp): MethodDecorator {
  return (_target, _name, { value }: PropertyDescriptor) => {
    const keys = Reflect.getMetadataKeys(value).filter((key) => pattern.test(String(key)));
    if (keys.length === 0) throw new Error(`The method has no metadata like ${pattern}.`);
    for (const key of keys) Reflect.deleteMetadata(key, value);
  };
}

async function runsOfEvent(decorators: unknown[]): Promise<string> {
  let runs = 0;
  const app = await start(defineWorker(decorators, async () => (runs += 1)));
  await app.get(EventEmitter2).emitAsync('paid');
  await settle();
  return `runs of an event: ${runs}`;
}

function start(worker: Worker): Promise<INestApplication> {
  return startHttpApp({ imports: [EventEmitterModule.forRoot(), ScheduleModule.forRoot()], controllers: [worker] });
}
