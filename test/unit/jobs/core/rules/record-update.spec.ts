import { expect, it } from '@jest/globals';
import type { JobRecord } from '../../../../../lib/jobs/core/rules/record-format.js';
import { nextVersion } from '../../../../../lib/jobs/core/rules/record-update.js';
import { afterRun, T } from '../sample-records.js';

const DONE = afterRun(T, 'succeeded');

it.each<[string, JobRecord, token: number | undefined, version: number]>([
  ['grows by one without the lock', DONE, undefined, 11],
  ['is the fencing token under the lock', DONE, 500, 500],
  ['exceeds that of a writer without the lock even if the token is smaller', DONE, 5, 12],
  ['grows by three in a tombstone, to beat a rival write and its removal', { ...DONE, staysRemoved: true }, 5, 13],
])('the version of a record %s', (_, record, token, version) => {
  expect(nextVersion(record, token)).toBe(version);
});
