// Plays each case of the grid in a real app. The locks are in memory, so nothing depends on the time that Redis takes.
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { INestApplication, Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventEmitterModule } from '@nestjs/event-emitter';
import { ScheduleModule } from '@nestjs/schedule';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { combinationsOf, type Observation } from '../record-format.js';
import { HOSTS, schedule } from './callers.js';
import {
  defineSubject,
  LOCKS,
  METHODS,
  NEIGHBOURS,
  ORDERS,
  tenant,
  type Case,
  type Note,
  type Subject,
} from './grid.js';
import { nameOf } from './scenes.js';

export const AXES = {
  method: Object.keys(METHODS),
  lock: Object.keys(LOCKS),
  neighbour: Object.keys(NEIGHBOURS),
  order: ORDERS,
  caller: Object.values(HOSTS).flatMap(({ callers }) => Object.keys(callers)),
};

/** Event loop turns to wait for a call that nobody awaits. That is enough, because it needs no timer and no I/O. */
const TURNS_OF_A_CALL = 5;

/** The facts about the call that is being played. A fact that is never noted is left out of the record. */
const facts = new Map<string, string>();
const note: Note = (fact, value) => void facts.set(fact, String(value));

let lastCase = 0;

export async function observeDecorators(): Promise<Observation[]> {
  const onUnhandled = (error: unknown): void => note('unhandled rejection', nameOf(error));
  process.on('unhandledRejection', onUnhandled);

  const observations: Observation[] = [];
  for (const [lock = '', neighbour = '', order = ''] of combinationsOf([AXES.lock, AXES.neighbour, AXES.order])) {
    observations.push(...(await new GridApp({ lock, neighbour, order }).observe()));
  }

  process.off('unhandledRejection', onUnhandled);
  return observations;
}

/** Each stack of decorators has its own app, because a stack may keep an app from starting. */
class GridApp {
  readonly #cases: (Case & { readonly host: string; readonly type: Type<Subject> })[];
  #app!: INestApplication;

  constructor(stack: Pick<Case, 'lock' | 'neighbour' | 'order'>) {
    this.#cases = combinationsOf([AXES.method, Object.keys(HOSTS)]).map(([method = '', host = '']) => {
      const each = { ...stack, method, host, name: `case-${(lastCase += 1)}` };
      const { top, metadata } = HOSTS[host]!;
      const needsSchedule = stack.lock === 'job' && host !== 'job';

      const type = defineSubject(each, {
        top: needsSchedule ? [...top, schedule(each.name)] : top,
        metadata: metadata(each.name, note),
        note,
        onRun: (args) => this.#onRun(each.name, args),
      });
      return { ...each, type };
    });
  }

  async observe(): Promise<Observation[]> {
    const failure = await this.#start().catch(nameOf);
    const app = this.#app;

    const observations: Observation[] = [];
    for (const { name, type, host, method, lock, neighbour, order } of this.#cases) {
      for (const [caller, call] of Object.entries(HOSTS[host]!.callers)) {
        // Skip jobs that find their lock taken: they would wait in real time, and no option turns that off.
        if (lock === 'job' && caller === 'rival') continue;

        facts.clear();
        if (failure === undefined) await this.#play(name, () => call({ app, name, subject: app.get(type), note }));
        else note('outcome', `no start: ${failure}`);

        const at = [method, lock, neighbour, order, caller];
        for (const [fact, value] of facts) observations.push({ fact, at, value });
      }
    }

    await app.close();
    return observations;
  }

  async #start(): Promise<undefined> {
    const root = {
      module: class App {},
      imports: [
        RedisLockModule.forRoot({ connection: 'memory:' }),
        ScheduleModule.forRoot(),
        EventEmitterModule.forRoot(),
      ],
      controllers: this.#cases.map(({ type }) => type),
    };
    this.#app = await NestFactory.create(root, { logger: false, abortOnError: false, forceCloseConnections: true });
    this.#app.use((_request: unknown, _response: unknown, next: () => void) => tenant.run('caller', next));
    await this.#app.listen(0, '127.0.0.1');
  }

  async #play(name: string, call: () => unknown): Promise<void> {
    const outcome = await tenant.run('caller', async () => call()).catch(nameOf);
    if (outcome !== undefined) note('outcome', outcome);

    for (let turn = 0; turn < TURNS_OF_A_CALL; turn += 1) await nextTurn();
    for (const key of [name, `${name}:7`]) {
      if (await this.#app.get(RedisLockService).inspect(key)) note('lock afterwards', 'taken');
    }
  }

  #onRun(name: string, args: unknown[]): void {
    const key = this.#app.get(RedisLockService).current()?.key.replace(name, 'key') ?? 'no lock';
    const run = `work(${JSON.stringify(args).slice(1, -1)}) under ${key} as ${tenant.getStore()}`;
    note('runs', facts.has('runs') ? `${facts.get('runs')}; ${run}` : run);
  }
}
