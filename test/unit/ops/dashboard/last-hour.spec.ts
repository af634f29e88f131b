import { channel } from 'node:diagnostics_channel';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { LastHour, MAX_KINDS } from '../../../../lib/ops/dashboard/last-hour.js';

const NOON = Date.UTC(2026, 0, 1, 12);
const MINUTE_MS = 60_000;

describe('LastHour', () => {
  let hour: LastHour;

  beforeEach(() => {
    jest.useFakeTimers({ now: NOON });
    hour = new LastHour(undefined);
  });
  afterEach(() => {
    hour.stop();
    jest.useRealTimers();
  });

  const publish = (name: string, message: object): void => channel(`nestjs-redis-lock:${name}`).publish(message);

  it('counts how long callers waited for locks and held them, per minute', () => {
    publish('held', { waitedMs: 10 });
    publish('busy', { waitedMs: 30 });
    publish('released', { heldMs: 5 });
    jest.setSystemTime(NOON + MINUTE_MS);
    publish('held', { waitedMs: 1 });
    const none = { count: 0, averageMs: 0, longestMs: 0 };
    expect(hour.snapshot().minutes).toEqual([
      { at: NOON, waited: { count: 2, averageMs: 20, longestMs: 30 }, held: { count: 1, averageMs: 5, longestMs: 5 } },
      { at: NOON + MINUTE_MS, waited: { count: 1, averageMs: 1, longestMs: 1 }, held: none },
    ]);
  });

  it('only says that Redis is back once each server of a quorum is', () => {
    for (const server of ['1 of 3', '2 of 3']) publish('backend-down', { server });
    publish('backend-up', { server: '1 of 3' });
    expect(hour.snapshot().backAt).toBeUndefined();
    publish('backend-up', { server: '2 of 3' });
    expect(hour.snapshot().backAt).toBe(NOON);
  });

  it('forgets events after an hour, even without new ones', () => {
    publish('held', { waitedMs: 10 });
    publish('lost', { reason: 'expired' });
    jest.setSystemTime(NOON + 59 * MINUTE_MS);
    expect(hour.snapshot()).toMatchObject({ minutes: [{ at: NOON }], troubles: [{ what: 'lost' }] });
    jest.setSystemTime(NOON + 60 * MINUTE_MS);
    expect(hour.snapshot()).toMatchObject({ minutes: [], troubles: [] });
  });

  it('groups failures of the same kind, with the last key, and shows the latest first', () => {
    publish('lost', { reason: 'expired', label: 'order' });
    jest.setSystemTime(NOON + MINUTE_MS);
    publish('refused', { reason: 'backend', label: 'order' });
    publish('refused', { reason: 'aborted', label: 'order' });
    jest.setSystemTime(NOON + 2 * MINUTE_MS);
    publish('lost', { reason: 'expired', label: 'order', keys: ['order:7'] });
    expect(hour.snapshot().troubles).toEqual([
      { what: 'lost', reason: 'expired', label: 'order', key: 'order:7', count: 2, at: NOON + 2 * MINUTE_MS },
      { what: 'refused', reason: 'backend', label: 'order', count: 1, at: NOON + MINUTE_MS },
    ]);
  });

  it('merges the failures of all labels beyond MAX_KINDS into one group, to limit its memory', () => {
    for (let label = 0; label < 10 * MAX_KINDS; label += 1) publish('lost', { reason: 'expired', label: `${label}` });
    const { troubles } = hour.snapshot();
    expect(troubles).toHaveLength(MAX_KINDS + 1);
    expect(troubles.reduce((sum, { count }) => sum + count, 0)).toBe(10 * MAX_KINDS);
  });

  it('ignores other services, and all events after it was stopped', () => {
    publish('held', { service: 'stock', waitedMs: 10 });
    hour.stop();
    publish('held', { waitedMs: 10 });
    expect(hour.snapshot().minutes).toEqual([]);
  });

  it('stays in the latest minute if the clock is set back', () => {
    publish('held', { waitedMs: 10 });
    jest.setSystemTime(NOON - MINUTE_MS);
    publish('held', { waitedMs: 10 });
    expect(hour.snapshot().minutes).toMatchObject([{ at: NOON, waited: { count: 2 } }]);
  });
});
