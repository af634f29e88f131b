import { eventually } from '../../../support/eventually.ts';
import { now } from '../../harness/clock.mjs';
import { STORED_PREFIX } from '../keys.mjs';

const TIMEOUT_MS = 60_000;

/** Polls until `check` returns true, and resolves with the time at which it did. */
export const until = (check) => eventually(check, TIMEOUT_MS).then(now);

/** Resolves with the time at which `client` could first write a probe key in the same slot as `key`. */
export const untilWritable = (client, key = 'torture') =>
  until(async () => (await client.set(`{${STORED_PREFIX}${key}}probe`, '1', 'PX', 1_000)) === 'OK');
