// Who calls a method of the grid, and what that caller gets.
import { Get, Param, UseGuards, type INestApplication } from '@nestjs/common';
import { EventEmitter2, OnEvent } from '@nestjs/event-emitter';
import { Cron, SchedulerRegistry } from '@nestjs/schedule';
import { RedisLockService } from 'nestjs-redis-lock';
import { isObservable, lastValueFrom } from 'rxjs';
import { DISTANT_PATTERN } from '../../../support/distant-tick.js';
import { trace } from '../../../support/neighbours.js';
import { tenant, type Note, type Subject } from './grid.js';

export interface Scene {
  readonly app: INestApplication;
  readonly name: string;
  readonly subject: Subject;
  readonly note: Note;
}

/** A role in which Nest calls a method, such as a route or a job. All `callers` of a host use the same class. */
interface Host {
  readonly top: readonly MethodDecorator[];
  readonly metadata: (name: string, note: Note) => MethodDecorator[];
  readonly callers: Record<string, (scene: Scene) => unknown>;
}

export const schedule = (name: string): MethodDecorator => Cron(DISTANT_PATTERN, { name });

export const HOSTS: Record<string, Host> = {
  route: {
    top: [Get(':id'), (target, name) => Param('id')(target, name, 0)],
    metadata: (_, note) => [UseGuards(guardClass(note))],
    callers: {
      request: (scene) => request(scene, '7'),
      intruder: (scene) => request(scene, 'secret'),
      // This request finds the lock taken.
      rival: async (scene) => {
        const lock = await scene.app.get(RedisLockService).acquire([scene.name, `${scene.name}:7`]);
        return request(scene, '7').finally(() => lock.release());
      },
    },
  },
  provider: {
    top: [],
    metadata: () => [],
    callers: {
      consumer: ({ subject, note }) => {
        const result = subject.work('7');
        note('kind of result', kindOf(result));
        return tenant.run('consumer', () => consume(result));
      },
      tracer: ({ subject }) => consume((trace(subject) as Subject).work('7')),
      forgetter: ({ subject }) => void subject.work('7'),
    },
  },
  listener: {
    top: [],
    metadata: (name) => [OnEvent(name)],
    callers: { event: ({ app, name }) => void app.get(EventEmitter2).emit(name, '7') },
  },
  job: {
    top: [],
    metadata: (name) => [schedule(name)],
    callers: { cron: ({ app, name }) => app.get(SchedulerRegistry).getCronJobs().get(name)?.fireOnTick() },
  },
};

/** Returns a guard class. Nest only runs such a guard if it has discovered the class at startup. */
function guardClass(note: Note): new () => unknown {
  return class Guard {
    canActivate(execution: any): boolean {
      note('guard', 'ran');
      return execution.switchToHttp().getRequest().params.id !== 'secret';
    }
  };
}

async function request({ app, name }: Scene, id: string): Promise<unknown> {
  const response = await fetch(`${await app.getUrl()}/${name}/${id}`);
  const text = await response.text();
  return response.ok ? `${response.status} ${text}`.trim() : response.status;
}

function kindOf(result: object): string {
  return ['then', 'next', 'pipe', 'subscribe'].filter((member) => member in result).join(' ');
}

function consume(result: any): unknown {
  if (result instanceof Promise) return result.then(consume);
  if (isObservable(result)) return lastValueFrom(result);
  return result?.next === undefined ? result : collect(result);
}

async function collect(values: AsyncIterable<string>): Promise<string> {
  let text = '';
  for await (const value of values) text += value;
  return text;
}
