import type { Closable } from './transport.interface.js';

const closes = new WeakMap<Closable, Promise<void>>();

/**
 * Resolves on the connection's next `close` event. All callers share one listener, because Node warns of a leak if an
 * event has more than ten. A download on Fastify already uses most of those ten by itself.
 */
export function closeOf(connection: Closable): Promise<void> {
  return closes.getOrInsertComputed(connection, () => new Promise((resolve) => void connection.once('close', resolve)));
}
