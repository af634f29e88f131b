/*
 * The methods that Nest calls outside of a request. It never subscribes to what they return.
 *
 * The keys of the metadata are not part of any API. They were checked against version 12 of `@nestjs/event-emitter`,
 * `@nestjs/cqrs`, `@nestjs/bullmq` and `@nestjs/bull`.
 */
import { GATEWAY } from './nest-metadata.js';
import { scheduleOf } from './schedule-metadata.js';

/** What Nest does with the result of a callback. */
export type ResultUse = 'awaits' | 'ignores';

const BY_METADATA: readonly (readonly [key: string, ResultUse])[] = [
  ['EVENT_LISTENER_METADATA', 'awaits'],
  // Bull ignores the result of a method that takes a `done` callback.
  ['bull:module_queue_process', 'ignores'],
  ['bull:module_on_queue_event', 'ignores'],
  ['bullmq:worker_events_metadata', 'ignores'],
  ['bullmq:queue_events_metadata', 'ignores'],
];

/** Some names only count in a class that has the metadata `classKey`. */
const BY_NAME = new Map<string | symbol, { readonly use: ResultUse; readonly classKey?: string }>([
  ['onModuleInit', { use: 'awaits' }],
  ['onApplicationBootstrap', { use: 'awaits' }],
  ['onModuleDestroy', { use: 'awaits' }],
  ['beforeApplicationShutdown', { use: 'awaits' }],
  ['onApplicationShutdown', { use: 'awaits' }],
  ['process', { use: 'awaits', classKey: 'bullmq:processor_metadata' }],
  ['handle', { use: 'awaits', classKey: '__eventsHandler__' }],
  ['afterInit', { use: 'ignores', classKey: GATEWAY }],
  ['handleConnection', { use: 'ignores', classKey: GATEWAY }],
  ['handleDisconnect', { use: 'ignores', classKey: GATEWAY }],
]);

/** Returns `undefined` unless the method is such a callback. */
export function resultUseOf(type: object, name: string | symbol, method: object): ResultUse | undefined {
  const { use, classKey } = BY_NAME.get(name) ?? {};
  const uses = [
    ...BY_METADATA.map(([key, each]) => Reflect.hasMetadata(key, method) && each),
    (classKey === undefined || Reflect.hasMetadata(classKey, type)) && use,
  ];

  if (uses.includes('ignores')) return 'ignores';
  return uses.includes('awaits') || scheduleOf(method) !== undefined ? 'awaits' : undefined;
}
