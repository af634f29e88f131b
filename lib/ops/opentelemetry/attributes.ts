import type { Attributes } from '@opentelemetry/api';
import type { LockMessage } from '../../api/interfaces/lock-events.interface.js';

/** The names of metrics, attributes and the instrumentation begin with this. */
export const NAMESPACE = 'nestjs_redis_lock';

/**
 * The attributes of a lock. They do not contain its keys, because each value would be a time series.
 *
 * @param more - further attributes, by their names without the namespace.
 */
export function attributesOf(
  { label, service }: Partial<LockMessage>,
  more: Readonly<Record<string, string | undefined>> = {},
): Attributes {
  const words = { label, service, ...more };
  return Object.fromEntries(
    Object.entries(words).flatMap(([name, word]) => (word === undefined ? [] : [[`${NAMESPACE}.${name}`, word]])),
  );
}
