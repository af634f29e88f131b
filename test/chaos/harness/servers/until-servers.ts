import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';

const POLL_MS = 50;

/** Like `eventually()`, but polls less often, because each command to a server opens a connection. */
export const untilServers = <T>(ask: () => T | Promise<T>): Promise<T> =>
  eventually(async () => {
    await sleep(POLL_MS);
    return ask();
  }, HANG_TIMEOUT_MS);
