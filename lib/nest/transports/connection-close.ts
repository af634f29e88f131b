import type { Closable } from './transport.interface.js';

const closes = new WeakMap<Closable, Promise<void>>();

/**
 * Resolves on the connection's next `close` event. All callers share one listener: Node warns of a leak from the
 * eleventh on, and a download on Fastify has most of those without any lock.
 */
export function closeOf(connection: Closable): Promise<void> {
  return closes.getOrInsertComputed(connection, () => new Promise((resolve) => void connection.once('close', resolve)));
}
