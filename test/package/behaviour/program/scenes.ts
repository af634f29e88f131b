// Plays the scenes that are not in the grid, and gives them their apps. The locks are in memory, so a scene that waits
// for a condition, or counts turns of the event loop, has the same result on a slow machine.
import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  Controller,
  type DynamicModule,
  type INestApplication,
  type INestApplicationContext,
  type LoggerService,
  type ModuleMetadata,
  type Type,
} from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, type RedisLockService } from 'nestjs-redis-lock';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import type { Observation } from '../record-format.js';

/** Scenarios by name, each returning what it observes. In a name, ` | ` separates the columns of the record. */
export type Scenes = Record<string, () => Promise<unknown>>;

export type Worker = Type<{ work(value?: unknown): any }>;

export interface AppInit extends Pick<ModuleMetadata, 'imports' | 'controllers' | 'providers'> {
  readonly logger?: LoggerService;
  readonly shutdownGrace?: number;
}

/** The `wait` and default `shutdownGrace` of the apps. A scene only reaches this limit if the package has a bug. */
const LONG_WAIT_MS = 30_000;

/** Work that needs no timer and no I/O has finished after this many turns of the event loop. */
const TURNS_TO_SETTLE = 10;

const cleanUps: (() => unknown)[] = [];

/** Plays the scenes. If one throws or hangs, the program exits, so that a broken scene is not recorded as behaviour. */
export async function observe(fact: string, scenes: Scenes): Promise<Observation[]> {
  const observations: Observation[] = [];
  for (const [name, play] of Object.entries(scenes)) {
    const hang = setTimeout(() => fail(name, 'It hangs.'), HANG_TIMEOUT_MS);
    const value = await play().catch((error: unknown) => fail(name, error));
    for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
    clearTimeout(hang);

    observations.push({ fact, at: name.split(' | '), value: String(value) });
  }
  return observations;
}

function fail(scene: string, cause: unknown): never {
  throw new Error(`The scene "${scene}" has failed.`, { cause });
}

export function afterScene(cleanUp: () => unknown): void {
  cleanUps.push(cleanUp);
}

/** Defines a controller with one method. The decorators are listed from the top down. */
export function defineWorker(decorators: unknown[], body: (value: any) => unknown, returns: unknown = Promise): Worker {
  class Subject {
    work(value?: unknown): unknown {
      return body(value);
    }
  }
  Reflect.defineMetadata('design:returntype', returns, Subject.prototype, 'work');
  applyDecorators(Subject.prototype, 'work', decorators as MethodDecorator[]);
  Controller()(Subject);
  return Subject;
}

/** Applies a decorator to the method's parameter. */
export function parameter(decorator: ParameterDecorator): MethodDecorator {
  return (target, name) => decorator(target, name, 0);
}

/** Creates an app with an HTTP server that does not listen yet. */
export async function createApp(init: AppInit): Promise<INestApplication> {
  const app = await NestFactory.create(rootOf(init), { logger: init.logger ?? false, abortOnError: false });
  afterScene(() => app.close());
  return app;
}

export async function startHttpApp(init: AppInit): Promise<INestApplication> {
  const app = await createApp(init);
  await app.listen(0, '127.0.0.1');
  return app;
}

/** Starts an app without a server. */
export async function startContext(init: AppInit = {}): Promise<INestApplicationContext> {
  const app = await NestFactory.createApplicationContext(rootOf(init), { logger: false, abortOnError: false });
  afterScene(() => app.close());
  return app;
}

function rootOf({ imports = [], controllers = [], providers = [], shutdownGrace }: AppInit): DynamicModule {
  const locks = RedisLockModule.forRoot({
    connection: 'memory:',
    defaults: { wait: LONG_WAIT_MS },
    shutdownGrace: shutdownGrace ?? LONG_WAIT_MS,
  });
  return { module: class App {}, imports: [locks, ...imports], controllers, providers };
}

/** Returns the body of a successful response, or else its status. */
export async function get(app: INestApplication, path = ''): Promise<string> {
  // Otherwise, an app that closes would wait until the client closes the connection.
  const response = await fetch(`${await app.getUrl()}/${path}`, { headers: { connection: 'close' } });
  const body = await response.text();
  return response.ok ? body : String(response.status);
}

export async function settle(): Promise<void> {
  for (let turn = 0; turn < TURNS_TO_SETTLE; turn += 1) await nextTurn();
}

/** Unlike `eventually()`, this checks in each turn, so hundreds of scenes stay quick. */
export async function until(check: () => unknown): Promise<void> {
  while (!(await check())) await nextTurn();
}

export function untilWaiters(locks: RedisLockService, key: string, count: number): Promise<void> {
  return until(async () => (await locks.inspect(key))?.waiting === count);
}

/** Names the lock of the present async context. */
export function heldKey(locks: RedisLockService): string {
  return locks.current()?.key ?? 'no lock';
}

export function nameOf(error: any): string {
  return error.code ?? error.name;
}
