/*
 * Recognises the methods that Nest calls outside of a request: lifecycle hooks, listeners, queue processors and
 * scheduled methods. If one of them returns an Observable, Nest never subscribes to it.
 *
 * The keys of the metadata are not part of any API.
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
  ['process', { use: 'needs the outcome', classKey: BULLMQ_PROCESSOR }],
  ['handle', { use: 'awaits', classKey: EVENTS_HANDLER }],
  ['afterInit', { use: 'ignores', classKey: GATEWAY }],
  ['handleConnection', { use: 'ignores', classKey: GATEWAY }],
  ['handleDisconnect', { use: 'ignores', classKey: GATEWAY }],
]);

/** Returns what Nest does with the method's result, or `undefined` if it is not a known hook, listener or job. */
export function resultUseOf(
  type: object,
  name: string | symbol,
  method: { readonly length: number },
): ResultUse | undefined {
  const has = (key: string): boolean => Reflect.hasMetadata(key, method);
  if (QUEUE_LISTENERS.some(has)) return 'ignores';
  if (has(BULL_PROCESSOR)) return takesDone(method) ? 'ignores' : 'needs the outcome';

  const { use, classKey } = BY_NAME.get(name) ?? {};
  const isInRightClass = classKey === undefined || Reflect.hasMetadata(classKey, type);
  if (use !== undefined && isInRightClass) return use;

  return has(EVENT_LISTENER) || scheduleOf(method) !== undefined ? 'awaits' : undefined;
}

/** If a processor has a second parameter, Bull 4 passes a `done` callback and ignores the return value. */
export function takesDone(method: { readonly length: number }): boolean {
  return Reflect.hasMetadata(BULL_PROCESSOR, method) && method.length > 1;
}

/**
 * True for a *listener*: a method that Nest calls once for an event, and that nobody calls again if it fails. A queue
 * processor is not one, because its queue keeps and retries a failed job. Kafka also redelivers events, but only a call
 * shows which transport an `@EventPattern()` handler serves.
 */
export function isListener(type: object, name: string | symbol, method: object): boolean {
  const { classKey } = BY_NAME.get(name) ?? {};
  const hasListenerName = classKey === GATEWAY || classKey === EVENTS_HANDLER;
  if (hasListenerName && Reflect.hasMetadata(classKey, type)) return true;
  if (Reflect.getMetadata(MESSAGE_KIND, method) === EVENT_HANDLER) return true;

  return [EVENT_LISTENER, ...QUEUE_LISTENERS].some((key) => Reflect.hasMetadata(key, method));
}
