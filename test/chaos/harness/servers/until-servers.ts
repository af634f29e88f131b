import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';

const REST_MS = 50;

/** Like `eventually()`, but asks less often, because each question to a server opens a connection. */
export const untilServers = <T>(ask: () => T | Promise<T>): Promise<T> =>
  eventually(async () => {
    await sleep(REST_MS);
    return ask();
  }, HANG_TIMEOUT_MS);
