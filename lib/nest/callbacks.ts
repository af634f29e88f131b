/*
 * The methods that Nest calls outside of a request. It never subscribes to what they return.
 *
 * The keys of the metadata are not part of any API. They were checked against version 12 of `@nestjs/event-emitter`,
 * `@nestjs/cqrs`, `@nestjs/bullmq` and `@nestjs/bull`.
 */
import { GATEWAY } from './nest-metadata.js';
import { scheduleOf } from './schedule-metadata.js';

/**
 * What Nest does with the result of a callback. `needs the outcome` means that it awaits the result, and then completes
 * a queue's job or closes the app.
 */
export type ResultUse = 'ignores' | 'awaits' | 'needs the outcome';

const EVENT_LISTENER = 'EVENT_LISTENER_METADATA';
const BULL_PROCESSOR = 'bull:module_queue_process';
const QUEUE_LISTENERS = ['bull:module_on_queue_event', 'bullmq:worker_events_metadata', 'bullmq:queue_events_metadata'];

/** Some names only count in a class that has the metadata `classKey`. */
const BY_NAME = new Map<string | symbol, { readonly use: ResultUse; readonly classKey?: string }>([
  ['onModuleInit', { use: 'awaits' }],
  ['onApplicationBootstrap', { use: 'awaits' }],
  ['onModuleDestroy', { use: 'needs the outcome' }],
  ['beforeApplicationShutdown', { use: 'needs the outcome' }],
  ['onApplicationShutdown', { use: 'needs the outcome' }],
  ['process', { use: 'needs the outcome', classKey: 'bullmq:processor_metadata' }],
  ['handle', { use: 'awaits', classKey: '__eventsHandler__' }],
  ['afterInit', { use: 'ignores', classKey: GATEWAY }],
  ['handleConnection', { use: 'ignores', classKey: GATEWAY }],
  ['handleDisconnect', { use: 'ignores', classKey: GATEWAY }],
]);

/** Returns `undefined` unless the method is such a callback. */
export function resultUseOf(
  type: object,
  name: string | symbol,
  method: { readonly length: number },
): ResultUse | undefined {
  const has = (key: string): boolean => Reflect.hasMetadata(key, method);
  if (QUEUE_LISTENERS.some(has)) return 'ignores';
  // Bull 4 takes a second parameter for a `done` callback.
  if (has(BULL_PROCESSOR)) return method.length > 1 ? 'ignores' : 'needs the outcome';

  const { use, classKey } = BY_NAME.get(name) ?? {};
  const isInRightClass = classKey === undefined || Reflect.hasMetadata(classKey, type);
  if (use !== undefined && isInRightClass) return use;

  return has(EVENT_LISTENER) || scheduleOf(method) !== undefined ? 'awaits' : undefined;
}
