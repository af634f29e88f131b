import { inspect } from 'node:util';
import type { ClassMethod } from '../reflection/discovery.js';
import { MESSAGE_PATTERN } from '../reflection/nest-metadata.js';
import { handlesEvents } from '../transports/rpc.transport.js';

export interface MessageHandler {
  /** `Class.method` */
  readonly target: string;
  readonly isEvent: boolean;
  /** Whether the handler has a lock, and another handler gets the same event. */
  readonly isSharedEvent: boolean;
}

/**
 * A handler's message patterns. The array also identifies the handler: a tracing library may replace the method later,
 * but it copies the metadata, so the array stays the same.
 */
type Patterns = readonly unknown[];

/** Each handler's method name, for logs. `method.name` is often empty once a decorator has wrapped the method. */
const names = new WeakMap<Patterns, string>();
const sharing = new WeakSet<Patterns>();

function patternsOf(method: object): Patterns {
  return Reflect.getMetadata(MESSAGE_PATTERN, method) as Patterns;
}

export function handlesMessages(method: object): boolean {
  return Array.isArray(patternsOf(method));
}

/** Records the names of an app's handlers, and which locked handlers share an event with another handler. */
export function registerHandlers(handlers: readonly ClassMethod[], isLocked: (method: object) => boolean): void {
  const lastByEvent = new Map<string, object>();

  for (const [, key, method] of handlers) {
    const patterns = patternsOf(method);
    names.set(patterns, String(key));
    if (!handlesEvents(method)) continue;

    for (const event of patterns.map(eventNameOf)) {
      const other = lastByEvent.get(event);
      lastByEvent.set(event, method);
      if (other === undefined) continue;

      for (const locked of [other, method].filter(isLocked)) sharing.add(patternsOf(locked));
    }
  }
}

function eventNameOf(pattern: unknown): string {
  return typeof pattern === 'string' ? pattern : inspect(pattern, { sorted: true, depth: Infinity });
}

export function describeHandler(instance: object, method: { readonly name: string }): MessageHandler {
  const patterns = patternsOf(method);
  return {
    target: `${instance.constructor.name}.${names.get(patterns) ?? method.name}`,
    isEvent: handlesEvents(method),
    isSharedEvent: sharing.has(patterns),
  };
}
