// Emits events to a locked listener that cannot get its key, and prints what became of them. Run it with a small heap.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter';
import { RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';

export interface Scenario {
  readonly connection: string;
  /** Without `'stuck key'`, the spec has stopped or frozen Redis. */
  readonly trouble: 'stuck key' | 'outage';
  readonly events: number;
  readonly eventKb: number;
  readonly body?: keyof typeof BODIES;
  readonly eventsPerTurn?: number;
  readonly hasManyKeys?: boolean;
  readonly wait?: string;
  readonly onBusy?: 'skip';
  /** The memory of the container in which the process believes to run. */
  readonly containerMb?: number;
  /** Set after the start, as from a `.env` file, so that it has no effect. */
  readonly lateOptions?: string;
  /** Buffers that the app adds, a part of them after each event. */
  readonly ownBuffersMb?: number;
  /** The app's own data, which it has before the first event, and which it adds after that one. */
  readonly ownMb?: readonly [before: number, after: number];
  /** Garbage that the app leaves after each event. It lives long enough to reach the old generation. */
  readonly garbageMb?: number;
}

export interface Outcome {
  readonly ran: number;
  readonly refused: number;
  readonly isLogged: boolean;
  readonly hasFreeKeyRun: boolean;
  readonly mostBuffersMb: number;
}

const objects = (kb: number): unknown => Array.from({ length: kb * 25 }, (_, id) => ({ id }));
const BODIES = {
  string: (kb: number): unknown => JSON.parse(`"${'x'.repeat(kb * 1_024)}"`),
  buffer: (kb: number): unknown => Buffer.alloc(kb * 1_024, 1),
  objects,
};

const scenario = JSON.parse(process.env.SCENARIO ?? '') as Scenario;
const { connection, trouble, events, eventKb, body = 'string', eventsPerTurn = 1, wait } = scenario;
const {
  hasManyKeys = false,
  ownMb = [0, 0],
  garbageMb = 0,
  onBusy = 'throw',
  containerMb,
  ownBuffersMb = 0,
} = scenario;
if (scenario.lateOptions !== undefined) process.env.NODE_OPTIONS = scenario.lateOptions;
if (containerMb !== undefined) process.constrainedMemory = () => containerMb * 2 ** 20;
const outcome = { ran: 0, refused: 0, isLogged: false, hasFreeKeyRun: false, mostBuffersMb: 0 };

class Webhooks {
  @OnEvent('received', { suppressErrors: false })
  @WithLock('{0.key}', { ...(wait !== undefined && { wait: Number(wait) }), onBusy })
  async onReceived({ key }: { key: string; body?: unknown }): Promise<void> {
    if (key === 'free') outcome.hasFreeKeyRun = true;
    else outcome.ran += 1;
  }
}

@Module({
  imports: [RedisLockModule.forRoot({ connection, commandTimeout: 60_000 }), EventEmitterModule.forRoot()],
  providers: [Webhooks],
})
class AppModule {}

const ignore = (): void => undefined;
const error = (line: string): void => void (outcome.isLogged ||= line.includes('Webhooks.onReceived'));
const app = await NestFactory.createApplicationContext(AppModule, { logger: { log: ignore, warn: ignore, error } });
const holder = trouble === 'stuck key' ? await app.get(RedisLockService).acquire('stuck', { ttl: 600_000 }) : undefined;

const emit = (event: object): Promise<unknown> =>
  app
    .get(EventEmitter2)
    .emitAsync('received', event)
    .catch(() => (outcome.refused += 1));
const megabytes = (count: number): unknown[] => Array.from({ length: count }, () => objects(1_024));

const own = [megabytes(ownMb[0])];
let lastGarbage: unknown[] = [];
for (let count = 1; count <= events; count += 1) {
  void emit({ key: hasManyKeys ? `key:${count}` : 'stuck', body: BODIES[body](eventKb) });
  if (count === 1) own.push(megabytes(ownMb[1]));
  if (ownBuffersMb > 0) own.push([BODIES.buffer((ownBuffersMb * 1_024) / events)]);
  lastGarbage = [lastGarbage.at(-1), megabytes(garbageMb)];
  if (count % eventsPerTurn > 0) continue;

  await nextTurn();
  outcome.mostBuffersMb = Math.max(outcome.mostBuffersMb, process.memoryUsage().arrayBuffers / 2 ** 20);
}

if (holder !== undefined) {
  await emit({ key: 'free' });
  await holder.release();
  while (outcome.ran + outcome.refused < events) await nextTurn();
}
// Reading `own` keeps it in memory until now.
process.stdout.write(`${JSON.stringify({ ...outcome, parts: own.length })}\n`, () => process.exit(0));
