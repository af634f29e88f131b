import { beforeEach, describe, expect, it } from '@jest/globals';
import { keysOf, markerOf } from '../../../../lib/locks/stores/redis/redis-keys.js';
import { ACQUIRE_OR_QUEUE } from '../../../../lib/locks/stores/scripts/acquire-or-queue.script.js';
import type { LockScript } from '../../../../lib/locks/stores/scripts/define-script.js';
import { FORCE_RELEASE } from '../../../../lib/locks/stores/scripts/force-release.script.js';
import { IDENTIFY } from '../../../../lib/locks/stores/scripts/identify.script.js';
import { SILENT_MS } from '../../../../lib/locks/stores/scripts/lock-format.js';
import { CLUSTER_INBOX } from '../../../../lib/locks/stores/scripts/queue.lua.js';
import { encodeLeaveQueue, encodeRelease, RELEASE } from '../../../../lib/locks/stores/scripts/release.script.js';
import { RENEW, RENEW_QUANTUM } from '../../../../lib/locks/stores/scripts/renew.script.js';
import { FakeClock } from '../../../support/fake-clock.js';
import { NEWS, SimulatedRedis, SPACE } from './simulated-redis.js';

const HOLDER = 'host:1:a#1';
const TTL = '10000';

let clock: FakeClock;
let server: SimulatedRedis;

const run = (script: LockScript<unknown>, ...args: string[]): unknown =>
  server.run({ script, keys: keysOf(SPACE, 'a', script.keys), args });
const release = (heldFor: number): unknown =>
  run(RELEASE, ...encodeRelease(HOLDER, 0, { heldFor, longestTtl: Number(TTL) }));
const leave = (inbox: string, offeredValue = ''): unknown => run(RELEASE, ...encodeLeaveQueue(inbox, offeredValue));

/** A bug in these queue rules only causes short delays, so the simulated worlds would rarely or never detect it. */
beforeEach(() => {
  clock = new FakeClock();
  server = new SimulatedRedis(clock);
  for (const inbox of ['first', 'second']) server.subscribe(inbox, () => undefined);
});

describe('the queue of a lock', () => {
  /** `nextPollIn`: the ms until the process polls again, or '' if it waits for a wake-up. */
  const join = (inbox: string, nextPollIn: string, offer = '-'): void => {
    run(ACQUIRE_OR_QUEUE, inbox, `host:2:${inbox}#1`, TTL, '1', nextPollIn, offer);
    clock.block(50);
  };

  beforeEach(() => void server.set('a', HOLDER, Number(TTL), false));

  describe('with a polling process in front of one that can be woken', () => {
    beforeEach(() => {
      join('polls', '150');
      join('second', '');
    });

    it('keeps the position of the polling process at its next attempt', () => {
      join('polls', '200');
      expect(server.queue('a').map(({ entry }) => entry)).toEqual(['poll polls', 'second']);
    });

    it.each([
      [60, 'reserved poll polls'],
      [40, 'reserved second'],
    ])(
      'after a hold of %d ms, reserves the lock for the polling process only if its next poll is that close: %s',
      (heldFor, next) => {
        release(heldFor);
        expect(server.holder('a')).toBe(next);
      },
    );

    it.each([
      [60, 'wanted'],
      [40, 'kept'],
    ])('reports the polling process to a holder that would keep the lock for another %d ms: %s', (ahead, status) => {
      leave('second');
      expect(
        RENEW_QUANTUM.decode(Number(run(RENEW_QUANTUM, HOLDER, TTL, '0', '1', String(ahead), '')), false).status,
      ).toBe(status);
    });

    it('passes the lock on if the polling process leaves', () => {
      release(60);
      leave('polls');
      expect(server.holder('a')).toBe('reserved second');
    });

    it('removes the polling process when it gets the lock', () => {
      server.compareAndDelete('a', HOLDER);
      join('polls', '150');
      expect(server.queue('a').map(({ entry }) => entry)).toEqual(['second']);
    });

    it('reserves the lock for the polling process even if it becomes free without a release', () => {
      server.compareAndDelete('a', HOLDER);
      join('second', '');
      expect(server.holder('a')).toBe('reserved poll polls');
    });

    it('passes on a lock that is force-released', () => {
      run(FORCE_RELEASE, NEWS, '');
      expect(server.holder('a')).toBe('reserved second');
    });
  });

  it.each([
    ['1', 'wakes'],
    ['2', 'does not wake'],
  ])(
    '%s ms before a lease ends, a process that leaves %s the first waiter, which may expect a later end',
    (left, what) => {
      for (const inbox of ['first', 'second']) join(inbox, '');
      run(RENEW, HOLDER, left, '1', '0', '0', '');
      const messages: unknown[] = [];
      server.subscribe('first', (message) => void messages.push(message));
      leave('second');
      expect(messages.length).toBe(what === 'wakes' ? 1 : 0);
    },
  );

  it('after an unused grant, reserves the lock for the next process instead of granting it', () => {
    for (const inbox of ['first', 'second']) join(inbox, '', `1 host:2:${inbox}#1 1.0.0`);
    release(0);
    expect(server.holder('a')).toBe('host:2:first#1');
    leave('first', 'host:2:first#1');
    expect(server.holder('a')).toBe('reserved second');
  });

  it('in a quorum, does not reserve a free lock for the first waiter, as each server has its own queue', () => {
    const marker = markerOf(SPACE);
    server.run({ script: IDENTIFY, keys: [marker], args: ['node', '0', '0'] });
    join('first', '', '');
    server.compareAndDelete('a', HOLDER);
    const args = ['second', 'host:2:second#1', TTL, '1', '', ''];
    server.run({ script: ACQUIRE_OR_QUEUE, keys: [...keysOf(SPACE, 'a', ACQUIRE_OR_QUEUE.keys), marker], args });
    expect(server.holder('a')).toBe('host:2:second#1');
    expect(server.queue('a').map(({ entry }) => entry)).toEqual(['first']);
  });
});

describe('a writer that died in the queue', () => {
  const read = (name: string): boolean =>
    Number(run(ACQUIRE_OR_QUEUE, '', `.0.host:2:${name}#1`, TTL, '1', '-', '')) > 0;

  it.each([
    ['blocks no readers on a single server', 'inbox:dead', [true, true, true]],
    ['blocks readers for a second on a Cluster', `${CLUSTER_INBOX}dead`, [false, false, true]],
  ])('%s', (_, inbox, expected) => {
    read('holder');
    run(ACQUIRE_OR_QUEUE, inbox, HOLDER, TTL, '1', '', `1 ${HOLDER} 1.0.0`);
    const admitted = [0, SILENT_MS - 1, 1].map((ms, index) => {
      clock.block(ms);
      return read(`reader${index}`);
    });
    expect(admitted).toEqual(expected);
  });
});

describe('the queue of a lock with two holders', () => {
  const share = (inbox: string, ttl = TTL): unknown =>
    run(ACQUIRE_OR_QUEUE, inbox, `.2.host:2:${inbox}#1`, ttl, '1', '', '.2.');

  it('gives the second free permit to the next process when the first process takes one', () => {
    server.set('a', HOLDER, Number(TTL), false);
    for (const inbox of ['first', 'second']) share(inbox);
    // Free the key without a release, so that no process is woken.
    server.compareAndDelete('a', HOLDER);
    share('first');
    expect(server.holders('a')).toEqual(['.2.host:2:first#1', '.2.second']);
  });

  it('does not count a holder whose lease has ended', () => {
    share('holder');
    share('first', '100');
    clock.block(100);
    expect(share('second')).toBeGreaterThan(0);
  });

  it('passes the permit of an expired lease to the next process when the other holder renews', () => {
    share('holder');
    share('first', '100');
    share('second');
    clock.block(100);
    run(RENEW, '.2.host:2:holder#1', TTL, '0', '0', '0', '');
    expect(server.holders('a')).toEqual(['.2.host:2:holder#1', '.2.second']);
  });
});
