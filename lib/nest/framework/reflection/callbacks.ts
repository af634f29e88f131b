/*
 * Recognises the methods that Nest calls outside of a request: lifecycle hooks, listeners, queue processors and
 * scheduled methods. If one of them returns an Observable, Nest never subscribes to it.
 *
 * The metadata keys below are not public API of the packages that write them.
 */
import { EVENT_HANDLER, GATEWAY, MESSAGE_KIND } from './nest-metadata.js';
import { scheduleOf } from './schedule-metadata.js';

/**
 * What Nest does with the result of a callback. `needs the outcome` means that it awaits the result, and then completes
 * a queue's job or closes the app.
 */
export type ResultUse = 'ignores' | 'awaits' | 'needs the outcome';

export const EVENT_LISTENER = 'EVENT_LISTENER_METADATA';
export const EVENTS_HANDLER = '__eventsHandler__';
export const BULL_PROCESSOR = 'bull:module_queue_process';
export const BULL_LISTENER = 'bull:module_on_queue_event';
export const BULLMQ_PROCESSOR = 'bullmq:processor_metadata';
export const BULLMQ_WORKER_LISTENER = 'bullmq:worker_events_metadata';
export const BULLMQ_QUEUE_LISTENER = 'bullmq:queue_events_metadata';

const QUEUE_LISTENERS = [BULL_LISTENER, BULLMQ_WORKER_LISTENER, BULLMQ_QUEUE_LISTENER];

/** Callbacks that Nest finds by method name. With `classKey`, only in a class that has that metadata key. */
const BY_NAME = new Map<string | symbol, { readonly use: ResultUse; readonly classKey?: string }>([
  ['onModuleInit', { use: 'awaits' }],
  ['onApplicationBootstrap', { use: 'awaits' }],
  ['onModuleDestroy', { use: 'needs the outcome' }],
  ['beforeApplicationShutdown', { use: 'needs the outcome' }],
  ['onApplicationShutdown', { use: 'needs the outcome' }],
  ['handle', { use: 'awaits', classKey: EVENTS_HANDLER }],
  ['afterInit', { use: 'ignores', classKey: GATEWAY }],
  ['handleConnection', { use: 'ignores', classKey: GATEWAY }],
  ['handleDisconnect', { use: 'ignores', classKey: GATEWAY }],
]);

/** Returns what Nest does with the method's result, or `undefined` if it is not a known hook, listener or job. */
export function resultUseOf(type: object, name: string | symbol, method: object): ResultUse | undefined {
  const has = (key: string): boolean => Reflect.hasMetadata(key, method);
  if (QUEUE_LISTENERS.some(has)) return 'ignores';
  if (isProcessor(type, name, method)) return 'needs the outcome';

  const { use, classKey } = BY_NAME.get(name) ?? {};
  const isInRightClass = classKey === undefined || Reflect.hasMetadata(classKey, type);
  if (use !== undefined && isInRightClass) return use;

  return has(EVENT_LISTENER) || scheduleOf(method) !== undefined ? 'awaits' : undefined;
}

/** True for a method that Bull or BullMQ calls with each job of a queue. */
export function isProcessor(type: object, name: string | symbol, method: object): boolean {
  return (
    Reflect.hasMetadata(BULL_PROCESSOR, method) || (name === 'process' && Reflect.hasMetadata(BULLMQ_PROCESSOR, type))
  );
}

/**
 * True for a *listener*: a method that Nest calls once for an event, and that nobody calls again if it fails.
 *
 * A queue processor counts as a listener, because its jobs are not retried by default. So does every `@EventPattern()`
 * handler. Kafka does redeliver events, but a handler's transport is not known until it is called.
 */
export function isListener(type: object, name: string | symbol, method: object): boolean {
  if (isProcessor(type, name, method)) return true;

  const { classKey } = BY_NAME.get(name) ?? {};
  const hasListenerName = classKey === GATEWAY || classKey === EVENTS_HANDLER;
  if (hasListenerName && Reflect.hasMetadata(classKey, type)) return true;
  if (Reflect.getMetadata(MESSAGE_KIND, method) === EVENT_HANDLER) return true;

  return [EVENT_LISTENER, ...QUEUE_LISTENERS].some((key) => Reflect.hasMetadata(key, method));
}
