// What the handlers of a microservice do, and what their senders get.
import type { LoggerService } from '@nestjs/common';
import { EventPattern, MessagePattern, Payload, RpcException } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { defer, EMPTY, Observable, of } from 'rxjs';
import { combinationsOf, type Observation } from '../record-format.js';
import { defineWorker, heldKey, observe, parameter, type Scenes, type Worker } from './scenes.js';
import { HybridApp } from './tcp.js';

const PATTERNS: Record<string, unknown> = { event: EventPattern('order'), request: MessagePattern('order') };

interface Situation {
  readonly lock: () => unknown;
  /** The handler's body. Calling `run` records that the handler ran, and under which lock. */
  readonly body?: (run: () => string) => unknown;
  readonly returns?: unknown;
  readonly isTaken?: boolean;
}

const SITUATIONS: Record<string, Situation> = {
  'a constant key': { lock: () => WithLock('order:7') },
  'a key from the data': { lock: () => WithLock('order:{data.id}') },
  'a key from the arguments': { lock: () => WithLock('order:{0.id}') },
  'a missing key': { lock: () => WithLock('order:{0.number}') },
  'an Observable': { lock: () => WithLock('order:7'), body: (run) => defer(() => of(run())), returns: Observable },
  'a handler that throws': { lock: () => WithLock('order:7'), body: (run) => Promise.reject(new RpcException(run())) },
  'a refused lock': { lock: () => WithLock('order:7', { wait: 0 }), isTaken: true },
  'a refused key from the arguments': { lock: () => WithLock('order:{0.id}', { wait: 0 }), isTaken: true },
  'a skipped message': { lock: () => WithLock('order:7', { wait: 0, onBusy: 'skip' }), isTaken: true },
  'a fallback': { lock: () => WithLock('order:7', { wait: 0, onBusy: () => 'fallback' }), isTaken: true },
};

/** The handlers that can share an event. Each calls `begin` first. */
const SIBLINGS: Record<string, (begin: () => void) => Worker> = {
  plain: (begin) => defineListener([], async () => begin()),
  failing: (begin) =>
    defineListener([], async () => {
      begin();
      throw new Error('The mail was not sent.');
    }),
  empty: (begin) =>
    defineListener([], () => {
      begin();
      return EMPTY;
    }),
  locked: (begin) => defineListener([WithLock('order:7')], async () => begin()),
  'locked by arguments': (begin) => defineListener([WithLock('order:{0.id}')], async () => begin()),
  'locked by another key': (begin) => defineListener([WithLock('mail')], async () => begin()),
  refused: (begin) => defineListener([WithLock('taken', { wait: 0 })], async () => begin()),
};

export async function observeMessages(): Promise<Observation[]> {
  const single: Scenes = {};
  const logged: Scenes = {};
  for (const [kind = '', name = ''] of combinationsOf([Object.keys(PATTERNS), Object.keys(SITUATIONS)])) {
    const situation = SITUATIONS[name]!;
    single[`${kind} | ${name}`] = () => handleOne(kind, situation);
    if (situation.isTaken) logged[`${kind} | ${name}`] = () => logOf(kind, situation);
  }

  const shared: Scenes = {};
  for (const sibling of Object.keys(SIBLINGS)) {
    shared[`locked | ${sibling}`] = () => handleShared(['locked', sibling]);
    shared[`${sibling} | locked`] = () => handleShared([sibling, 'locked']);
  }

  return [
    ...(await observe('a message', single)),
    ...(await observe('the log of a message', logged)),
    ...(await observe('the handlers of one event, as they begin', shared)),
  ];
}

async function handleOne(kind: string, situation: Situation, logger?: LoggerService): Promise<string> {
  const { lock, body = async (run) => run(), returns, isTaken } = situation;
  const facts: string[] = [];
  const run = (): string => {
    facts.push(`ran under ${heldKey(hybrid.locks)}`);
    return 'done';
  };
  const handler = defineWorker([PATTERNS[kind], lock(), parameter(Payload())], () => body(run), returns);
  const hybrid = await HybridApp.start({ controllers: [handler], ...(logger && { logger }) });
  const rival = isTaken ? await hybrid.locks.acquire('order:7') : undefined;

  if (kind === 'event') hybrid.emit('order', { id: 7 });
  else facts.push(`the sender gets ${String(await hybrid.send('order', { id: 7 }))}`);
  await hybrid.settle();

  await rival?.release();
  if (await hybrid.locks.inspect('order:7')) facts.push('the lock stays taken');
  return facts.join('; ') || 'did not run';
}

async function logOf(kind: string, situation: Situation): Promise<string> {
  const lines: string[] = [];
  const keep = (line: unknown): void => void lines.push(String(line));
  await handleOne(kind, situation, { log: () => undefined, warn: keep, error: keep });
  return lines.some((line) => line.includes('.work')) ? 'names the handler' : 'does not name the handler';
}

/** The handlers are registered in the order of `names`. */
async function handleShared(names: readonly string[]): Promise<string> {
  const begun: string[] = [];
  const places = ['first', 'second'];
  const controllers = names.map((name, index) => SIBLINGS[name]!(() => void begun.push(places[index]!)));
  const hybrid = await HybridApp.start({ controllers });

  await hybrid.locks.withLock('taken', () => {
    hybrid.emit('order', { id: 7 });
    return hybrid.settle();
  });
  return begun.join('; ') || 'none';
}

function defineListener(locks: unknown[], body: () => unknown): Worker {
  return defineWorker([EventPattern('order'), ...locks, parameter(Payload())], body);
}
