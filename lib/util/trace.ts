import { debuglog } from 'node:util';

const log = debuglog('nestjs-redis-lock');

/**
 * Prints the time and each decision about a key, if the process runs with `NODE_DEBUG=nestjs-redis-lock`. Otherwise it
 * is `undefined`, and `trace?.()` does not evaluate its arguments.
 */
export const trace = log.enabled
  ? (key: string, decision: string): void => log('%s "%s" %s', new Date().toISOString().slice(11, -1), key, decision)
  : undefined;
