// Callers of one key reach the process together. The record says in which order they get the lock.
import { once } from 'node:events';
import { connect } from 'node:net';
import { Get, Param } from '@nestjs/common';
import { EventPattern, MessagePattern, Payload } from '@nestjs/microservices';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { combinationsOf, type Observation } from '../record-format.js';
import {
  defineWorker,
  observe,
  parameter,
  startContext,
  startHttpApp,
  until,
  untilWaiters,
  type Scenes,
  type Worker,
} from './scenes.js';
import { HybridApp } from './tcp.js';

const KEY = 'order:7';

/** What each caller passes to its method. */
interface Call {
  readonly id: number;
  readonly place: string;
}

/** An app with several kinds of callers. */
interface Stage {
  readonly locks: RedisLockService;
  readonly kinds: readonly string[];
  readonly callTogether: (calls: readonly (readonly [kind: string, call: Call])[]) => Promise<unknown>;
}

type Begin = (call: Pick<Call, 'place'>) => void;

const STAGES: Record<string, (begin: Begin) => Promise<Stage>> = {
  calls: stageOfCalls,
  'HTTP requests': stageOfRoutes,
  messages: stageOfMessages,
};

export async function observeOrder(): Promise<Observation[]> {
  const observations: Observation[] = [];
  const queues: Scenes = {};
  for (const [callers, start] of Object.entries(STAGES)) {
    queues[callers] = () => playQueue(start);

    // All pairs share one app, so they are one scene.
    const fact = `the order of two ${callers}`;
    await observe(fact, { [fact]: async () => observations.push(...(await playPairs(fact, start))) });
  }
  return [...observations, ...(await observe('the order of five waiters', queues))];
}

/** Returns the order in which five waiters get the lock. Two are too few, because the first is a special case. */
async function playQueue(start: (begin: Begin) => Promise<Stage>): Promise<string> {
  const begun: string[] = [];
  const { locks, kinds, callTogether } = await start(({ place }) => void begun.push(place));
  const places = ['1', '2', '3', '4', '5'];

  const rival = await locks.acquire(KEY);
  const calls = callTogether(places.map((place) => [kinds[0]!, { id: 7, place }]));
  await untilWaiters(locks, KEY, places.length);
  await rival.release();
  await calls;
  return begun.join('; ');
}

async function playPairs(fact: string, start: (begin: Begin) => Promise<Stage>): Promise<Observation[]> {
  const begun: string[] = [];
  const { locks, kinds, callTogether } = await start(({ place }) => void begun.push(place));

  const observations: Observation[] = [];
  for (const at of combinationsOf([kinds, kinds, ['free', 'taken']])) {
    const [earlier = '', later = '', state] = at;
    const rival = state === 'taken' ? await locks.acquire(KEY) : undefined;
    const calls = callTogether([
      [earlier, { id: 7, place: 'earlier' }],
      [later, { id: 7, place: 'later' }],
    ]);
    if (rival !== undefined) await untilWaiters(locks, KEY, 2).then(() => rival.release());

    await calls;
    await until(async () => begun.length === 2 && (await locks.inspect(KEY)) === null);
    observations.push({ fact, at, value: begun.splice(0)[0] === 'earlier' ? 'in order' : 'overtaken' });
  }
  return observations;
}

async function stageOfCalls(begin: Begin): Promise<Stage> {
  class Orders {
    async work(call: Call): Promise<void> {
      begin(call);
    }
  }
  applyDecorators(Orders.prototype, 'work', [WithLock('order:{0.id}') as MethodDecorator]);
  const notAsync = defineWorker([WithLock('order:{0.id}')], async (call) => begin(call));
  const app = await startContext({ providers: [Orders, notAsync] });
  const locks = app.get(RedisLockService);

  const callers: Record<string, (call: Call) => Promise<unknown>> = {
    'withLock()': (call) => locks.withLock(KEY, () => begin(call)),
    'acquire()': async (call) => {
      const lock = await locks.acquire(KEY);
      begin(call);
      await lock.release();
    },
    'async method': (call) => app.get(Orders).work(call),
    'other method': (call) => app.get(notAsync).work(call),
  };
  return {
    locks,
    kinds: Object.keys(callers),
    callTogether: (calls) => Promise.all(calls.map(([kind, call]) => callers[kind]!(call))),
  };
}

async function stageOfRoutes(begin: Begin): Promise<Stage> {
  const keys = { constant: KEY, params: 'order:{params.id}', arguments: 'order:{0.id}' };
  const controllers = Object.entries(keys).map(([kind, key]) =>
    defineWorker([Get(`${kind}/:id/:place`), WithLock(key), parameter(Param())], async (call) => begin(call)),
  );
  const app = await startHttpApp({ controllers });
  const { port } = new URL(await app.getUrl());

  // Pipeline all requests in one write on one connection, so that the server gets them together and in order.
  const callTogether: Stage['callTogether'] = (calls) => {
    const requests = calls.map(([kind, { id, place }], index) => {
      const connection = index === calls.length - 1 ? 'close' : 'keep-alive';
      return `GET /${kind}/${id}/${place} HTTP/1.1\r\nhost: app\r\nconnection: ${connection}\r\n\r\n`;
    });
    const socket = connect(Number(port), '127.0.0.1').resume();
    socket.write(requests.join(''));
    return once(socket, 'close');
  };
  return { locks: app.get(RedisLockService), kinds: Object.keys(keys), callTogether };
}

/** `locked` is the handler with the lock. `other` is a second handler of its event, without a lock. */
const REGISTRATIONS: Record<string, (locked: Worker, other: Worker) => Worker[]> = {
  request: (locked) => [locked],
  event: (locked) => [locked],
  'first handler': (locked, other) => [locked, other],
  'second handler': (locked, other) => [other, locked],
};

async function stageOfMessages(begin: Begin): Promise<Stage> {
  const keys = { constant: KEY, arguments: 'order:{0.id}' };
  const kinds: string[] = [];
  const controllers: Worker[] = [];

  for (const [source, key] of Object.entries(keys)) {
    for (const [registration, register] of Object.entries(REGISTRATIONS)) {
      const kind = `${registration} by ${source}`;
      const pattern = registration === 'request' ? MessagePattern(kind) : EventPattern(kind);
      const locked = defineWorker([pattern, WithLock(key), parameter(Payload())], async (call) => begin(call));
      const other = defineWorker([EventPattern(kind)], async () => undefined);
      kinds.push(kind);
      controllers.push(...register(locked, other));
    }
  }

  const hybrid = await HybridApp.start({ controllers });
  const callTogether: Stage['callTogether'] = async (calls) => {
    const responses: Promise<unknown>[] = [];
    await hybrid.together(() => {
      for (const [kind, call] of calls) {
        if (kind.startsWith('request')) responses.push(hybrid.send(kind, call));
        else hybrid.emit(kind, call);
      }
    });
    await Promise.all(responses);
  };
  return { locks: hybrid.locks, kinds, callTogether };
}
