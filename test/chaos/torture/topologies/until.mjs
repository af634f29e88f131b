import { eventually } from '../../../support/eventually.ts';
import { now } from '../../harness/clock.mjs';
import { STORED_PREFIX } from '../keys.mjs';

const TIMEOUT_MS = 60_000;

/** Asks until the answer is true, and returns the time of that answer. */
export const until = (check) => eventually(check, TIMEOUT_MS).then(now);

/** Returns when a plain client could write. It writes another key in the slot of `key`. */
export const untilWritable = (client, key = 'torture') =>
  until(async () => (await client.set(`{${STORED_PREFIX}${key}}probe`, '1', 'PX', 1_000)) === 'OK');
