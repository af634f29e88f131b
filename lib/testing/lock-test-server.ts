import { rule } from '../locks/options/option-rules.js';
import { MemoryServer } from '../locks/stores/memory/memory-server.js';
import { testClock } from './test-clock.js';

/**
 * Stands in for one Redis that several apps in a test share, as replicas do. Pass it to each of them as the `server`
 * option. It needs no setup or teardown.
 *
 * @publicApi
 */
export class LockTestServer {
  /** @internal */
  readonly memory = new MemoryServer(testClock);
}

/** @internal */
export const serverRule = rule((value) => value instanceof LockTestServer, 'pass a new LockTestServer()');
