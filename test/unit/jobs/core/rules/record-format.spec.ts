import { describe, expect, it } from '@jest/globals';
import { decodeRecord, encodeRecord, idOf } from '../../../../../lib/jobs/core/rules/record-format.js';
import { afterRun, HOUR, RUN, T } from '../sample-records.js';

const hours = (count: number): number => T + count * HOUR;

describe('a record', () => {
  it('is read as it was written', () => {
    const record = { ...afterRun(T, 'shut down', 1), receipts: ['abc'] };
    expect(decodeRecord(encodeRecord(record))).toEqual(record);
  });

  it.each([
    ['running', 1, { crashes: 0, ending: undefined }],
    ['succeeded', 2, { crashes: 1, ending: 'succeeded' }],
    ['interrupted', 1, { crashes: 0, ending: 'crashed' }],
  ])('of format 3 is read whole, with a run that is %s in attempt %i', (state, attempt, progress) => {
    const fields = { next: hours(1), run: { ...RUN, state, attempt } };

    expect(decodeRecord({ version: 7, text: JSON.stringify({ tick: T, ...fields }) })).toEqual({
      ...fields,
      version: 7,
      watermark: T,
      progress: { runId: idOf(RUN), attempt, ...progress },
      begun: [T],
      receipts: [],
    });
  });
});
