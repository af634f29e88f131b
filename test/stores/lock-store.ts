import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { LIST_LIMITS } from '../../lib/locks/engine/store/give-up-store.interface.js';
import type { LockStore, ReplaceOutcome } from '../../lib/locks/engine/store/lock-store.interface.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { uniqueKey } from '../support/unique-key.js';

/** Some tests expect 80 % of a lease to be left. Only a hang uses up the rest. */
const TTL = 5 * HANG_TIMEOUT_MS;
/** The time that `age()` leaves of a lease. */
export const AGED_TTL = 0.4 * TTL;

export interface StoreUnderTest {
  readonly store: LockStore;
  /** Ends the lease of a key as if its time had passed. */
  expire(key: string): Promise<void>;
  /** Shortens a key's lease to `AGED_TTL`, as if time had passed. */
  age(key: string): Promise<void>;
}

/** Tests what all stores have in common. A quorum store cannot reserve several keys at once, or hand off a lock. */
export function describeLockStore(name: string, open: () => Promise<StoreUnderTest>, isQuorum = false): void {
  describe(name, () => {
    let subject: StoreUnderTest;
    let store: LockStore;
    let key: string;

    const acquire = (value: string, of = key) => store.acquire({ key: of, value, ttl: TTL, tokens: 1 });
    const token = async (value: string, of = key): Promise<number> => {
      const outcome = await acquire(value, of);
      if (outcome.status !== 'acquired') throw new Error(`The key is taken for ${value}.`);
      return outcome.fencingToken;
    };
    const remaining = async (): Promise<number> => (await store.inspect(key))?.ttl ?? NaN;

    beforeAll(async () => {
      subject = await open();
      store = subject.store;
      store.open();
    });
    beforeEach(() => {
      key = uniqueKey();
    });

    describe('give-ups', () => {
      const HOLDER = 'host:1:a#1';
      const NOTHING_ELSE = { agoMs: 0, listeners: 0, hasLateListener: false };
      const note = async (callers: number, more = {}) =>
        (await store.giveUps.add(key, { callers, ...NOTHING_ELSE, ...more }))?.giveUps?.callers;
      const noted = async () => (await store.giveUps.read(key))?.giveUps?.callers;

      it('add up during a hold, which a renewal does not end', async () => {
        expect(await store.giveUps.add(key, { callers: 1, ...NOTHING_ELSE })).toBeNull();
        await token(HOLDER);
        expect(await store.giveUps.read(key)).toMatchObject({ value: HOLDER });
        expect([await noted(), await note(2)]).toEqual([undefined, 2]);

        await store.renew(key, HOLDER, 2 * TTL);
        expect([await note(3), await noted()]).toEqual([5, 5]);
      });

      it.each<[string, () => Promise<unknown>]>([
        ['the key was free', () => store.release(key, HOLDER, 0).then(() => token('host:1:a#2'))],
        ['a hand-over', () => store.renewQuantum({ key, value: HOLDER, ttl: TTL, tokens: 1, lookaheadMs: 0 })],
      ])('begin again after %s', async (_, endHold) => {
        await token(HOLDER);
        await note(4);
        await endHold();
        expect([await noted(), await note(1)]).toEqual([undefined, 1]);
      });

      it('do not count if they are older than the hold', async () => {
        await token(HOLDER);
        expect(await note(4, { agoMs: TTL })).toBe(0);
      });

      it('count the same waiting listeners once', async () => {
        await token(HOLDER);
        expect([await note(0, { listeners: 3 }), await note(0, { listeners: 3 }), await note(1)]).toEqual([3, 3, 4]);
      });

      it('remember a late listener', async () => {
        await token(HOLDER);
        const isLate = async () => (await store.giveUps.read(key))?.giveUps?.hasLateListener;
        await note(1);
        expect(await isLate()).toBe(false);
        await note(0, { hasLateListener: true });
        await note(1);
        expect(await isLate()).toBe(true);
      });

      it('have lists, which keep their latest keys once each', async () => {
        const keys = Array.from({ length: LIST_LIMITS.recent + 2 }, (_, index) => `${key}:${10 + index} ä`);
        for (const each of keys) await store.giveUps.addToList('suspects', [each, key]);
        await store.giveUps.addToList('recent', keys);

        expect(await store.giveUps.readList('recent')).toHaveLength(LIST_LIMITS.recent);
        const suspects = (await store.giveUps.readList('suspects')).filter((each) => each.key.startsWith(key));
        expect(suspects.map((each) => each.key).sort()).toEqual([key, ...keys]);
      });
    });

    it('exchanges reports: each process has one, and gets those of the others', async () => {
      const [one, other] = [`${key}#1`, `${key}#12`];
      const exchange = async (id: string, text: string) =>
        [...(await store.exchangeReports(id, text))].filter(([each]) => each.startsWith(key));

      expect(await exchange(other, 'a ä')).toEqual([]);
      expect(await exchange(one, 'first')).toEqual([[other, 'a ä']]);
      await exchange(one, 'second');
      expect(await exchange(other, '')).toEqual([[one, 'second']]);
      expect(await exchange(one, '')).toEqual([]);
    });

    describe('records', () => {
      const write = (version: number, text: string, more = {}) =>
        store.records.write({ key, version, text, ttl: TTL, base: version, ...more });
      const read = async () => (await store.records.read(key)).record;
      const remove = () => store.records.remove(key, TTL);
      /** A version as large as a fencing token. By default, Lua would print such a number with an exponent. */
      const VERSION = 1_800_000_000_000_001;

      it('keeps the text with the greatest version, and accepts a second write of that version', async () => {
        expect(await read()).toBeNull();
        expect([await write(VERSION, 'a'), await write(VERSION, 'ä b')]).toEqual(['written', 'written']);
        expect(await write(VERSION - 1, 'c')).toBe('outdated');
        expect(await read()).toEqual({ version: VERSION, text: 'ä b' });
      });

      it('removes a record, and says whether there was one', async () => {
        await write(VERSION, 'a');
        expect([await remove(), await read(), await remove()]).toEqual([true, null, false]);
      });

      it('keeps a copy of a removed record, which is not listed, and refuses writers that have not seen it', async () => {
        const text = JSON.stringify({ keepUntil: (await store.records.read(key)).now + TTL });
        await write(VERSION, text);
        expect([await remove(), await remove()]).toEqual([true, false]);
        expect(await store.records.read(key)).toMatchObject({
          record: { version: VERSION + 1, text },
          isRemoved: true,
        });
        for await (const keys of store.records.scan()) expect(keys).not.toContain(key);

        expect(await write(VERSION + 2, 'a', { base: VERSION })).toBe('outdated');
        expect(await write(VERSION + 2, 'b', { base: VERSION + 1 })).toBe('written');
        expect(await store.records.read(key)).toMatchObject({ record: { text: 'b' }, isRemoved: false });
      });

      it.each([
        ['keepUntil has passed', { tick: 0, keepUntil: -TTL }, false],
        ['it has no keepUntil, and its tick is recent', { tick: -1 }, true],
        ['it has no keepUntil, and its tick is old', { tick: -2 * TTL }, false],
      ])('keeps or drops the copy of a removed record if %s', async (_, offsets, isKept) => {
        const { now } = await store.records.read(key);
        const times = Object.entries(offsets).map(([field, ms]) => [field, now + ms]);
        await write(VERSION, JSON.stringify(Object.fromEntries(times)));
        await remove();
        expect((await read()) !== null).toBe(isKept);
      });

      it('accepts one of two writes that have read the same version, and accepts it again if it is resent', async () => {
        await write(VERSION, 'a');
        const replace = (text: string) => write(VERSION + 1, text, { base: VERSION });
        expect([await replace('b'), await replace('c'), await replace('b')]).toEqual([
          'written',
          'outdated',
          'written',
        ]);
        expect(await read()).toEqual({ version: VERSION + 1, text: 'b' });
      });

      it.each(['', ':{tag}', ':}{', ':*'])(
        'finds a record whose key ends with "%s", but not as a lock',
        async (end) => {
          key += end;
          await write(1, 'a');
          const found = { records: [] as string[], locks: [] as string[] };
          for await (const keys of store.records.scan()) found.records.push(...keys);
          for await (const keys of store.scan(key)) found.locks.push(...keys);
          expect(found).toEqual({ records: expect.arrayContaining([key]), locks: [] });
        },
      );
    });

    describe('acquire', () => {
      it('takes a free key for the ttl', async () => {
        const acquired = await acquire('a');
        expect(acquired).toMatchObject({ status: 'acquired', fencingToken: expect.any(Number) });
        const { fencingToken } = acquired as { readonly fencingToken: number };
        const stored = await store.inspect(key);
        expect(stored).toEqual({ value: 'a', ttl: expect.any(Number), processes: 0, lastToken: expect.any(Number) });
        // In a quorum, each server has its own token, and the greatest one is reported.
        expect(stored?.lastToken).toBeGreaterThanOrEqual(fencingToken);
        expect(await remaining()).toBeGreaterThan(0.8 * TTL);
        expect(await remaining()).toBeLessThanOrEqual(TTL);
      });

      it('finds the key taken by another value, reports the time left of its lease, and changes nothing', async () => {
        await acquire('a');
        await subject.age(key);
        const outcome = (await acquire('b')) as { status: string; remaining: number };
        expect(outcome.status).toBe('taken');
        expect(outcome.remaining).toBeGreaterThan(0);
        expect(outcome.remaining).toBeLessThan(TTL / 2);
        expect((await store.inspect(key))?.value).toBe('a');
        expect(await remaining()).toBeLessThan(TTL / 2);
      });

      it('succeeds again with the same value, and starts the lease anew', async () => {
        const first = await token('a');
        await subject.age(key);
        expect(await token('a')).toBeGreaterThan(first);
        expect(await remaining()).toBeGreaterThan(0.8 * TTL);
      });

      it('takes a key whose lease has expired', async () => {
        await acquire('a');
        await subject.expire(key);
        expect(await acquire('b')).toMatchObject({ status: 'acquired' });
      });

      it('returns greater fencing tokens each time: after a release, an expiry and a forced release', async () => {
        const tokens = [await token('a')];
        await store.release(key, 'a', 0);
        tokens.push(await token('b'));
        await subject.expire(key);
        tokens.push(await token('c'));
        await store.forceRelease(key);
        tokens.push(await token('d'));
        expect(tokens).toEqual([...new Set(tokens)].sort((one, other) => one - other));
        expect(tokens.every(Number.isSafeInteger)).toBe(true);
      });
    });

    it(`reserve ${isQuorum ? 'is not offered' : 'keeps all keys or none for one value, until it acquires them'}`, async () => {
      if (isQuorum) return expect(store.reserve).toBeUndefined();
      const keys = [`${key}{tag}1`, `${key}{tag}2`] as const;
      const holders = () => Promise.all(keys.map(async (each) => (await store.inspect(each))?.value));
      await acquire('a', keys[1]);
      expect(await store.reserve?.(keys, 'b')).toBe(keys[1]);
      expect(await holders()).toEqual([undefined, 'a']);
      // Reserving a held key must not shorten its lease. Send the commands together, because reservations expire soon.
      const sent = [Promise.resolve(store.reserve?.(keys, 'a')), holders(), acquire('b', keys[0])];
      expect(await Promise.all(sent)).toMatchObject([null, ['a', 'a'], { status: 'taken' }]);
      expect((await store.inspect(keys[1]))?.ttl).toBeGreaterThan(0.8 * TTL);
      expect(await acquire('a', keys[0])).toMatchObject({ status: 'acquired' });
    });

    it('renewQuantum returns tokens above a floor, never lowers a token, and never creates a key', async () => {
      const raise = (value: string, minToken: number) =>
        store.renewQuantum({ key, value, ttl: TTL, tokens: 1, lookaheadMs: -1, minToken });
      expect(await raise('a', 1)).toEqual({ status: 'expired' });
      const floor = (await token('a')) + 1_000_000_000;
      await subject.age(key);
      expect(await raise('a', floor)).toMatchObject({ status: 'kept' });
      expect(await remaining()).toBeGreaterThan(0.8 * TTL);
      expect(await raise('b', floor)).toEqual({ status: 'stolen' });
      expect(await raise('a', 1)).toMatchObject({ status: 'kept' });
      await store.release(key, 'a', 0);
      expect(await token('b')).toBeGreaterThan(floor);
    });

    describe('renew', () => {
      it('starts the lease anew', async () => {
        await acquire('a');
        await subject.age(key);
        expect(await store.renew(key, 'a', TTL)).toBe('renewed');
        expect(await remaining()).toBeGreaterThan(0.8 * TTL);
      });

      it('reports a lease that is longer than the ttl, and shortens it on request', async () => {
        for (const value of store.isShareable === true ? ['a', '.2.a'] : ['a']) {
          await acquire(value);
          expect(await store.renew(key, value, TTL)).toBe('renewed');
          expect(await store.renew(key, value, TTL / 2)).toBe('longer');
          expect(await remaining()).toBeGreaterThan(0.8 * TTL);
          // A quorum reports 'resent' if one of its servers has not confirmed the shorter lease yet.
          expect(['renewed', 'resent']).toContain(await store.renew(key, value, TTL / 2, true));
          expect(await remaining()).toBeLessThanOrEqual(TTL / 2);
          await store.release(key, value, 0);
        }
      });

      it('never creates a key', async () => {
        expect(await store.renew(key, 'a', TTL)).toBe('expired');
        expect(await store.inspect(key)).toBeNull();
      });

      it('does not change the lease of another value', async () => {
        await acquire('a');
        await subject.age(key);
        expect(await store.renew(key, 'b', TTL)).toBe('stolen');
        expect((await store.inspect(key))?.value).toBe('a');
        expect(await remaining()).toBeLessThan(TTL / 2);
      });
    });

    describe('replace', () => {
      if (isQuorum) {
        it('does not exist', () => expect(store.replace).toBeUndefined());
        return;
      }

      const replace = (from: string, value: string) => store.replace?.(key, from, value, { minTtl: TTL });

      it('replaces one value by the other and starts the lease anew, even if the command arrives twice', async () => {
        let last = await token('a');
        for (let time = 1; time <= 2; time += 1) {
          await subject.age(key);
          const left = await remaining();
          const outcome = await replace('a', 'b');
          expect(outcome).toEqual({ status: 'replaced', fencingToken: expect.any(Number), left: expect.any(Number) });
          const { fencingToken, left: before } = outcome as Extract<ReplaceOutcome, { status: 'replaced' }>;
          expect(fencingToken).toBeGreaterThan(last);
          expect(before).toBeLessThanOrEqual(left);
          expect((await store.inspect(key))?.value).toBe('b');
          expect(await remaining()).toBeGreaterThan(0.8 * TTL);
          last = fencingToken;
        }
        expect(await token('b')).toBeGreaterThan(last);
      });

      it('restores the value, and only ever shortens the lease', async () => {
        await acquire('a');
        await replace('a', 'b');
        await store.replace?.(key, 'b', 'a', { maxTtl: TTL / 2 });
        await store.replace?.(key, 'b', 'a', { maxTtl: TTL });
        expect((await store.inspect(key))?.value).toBe('a');
        expect(await remaining()).toBeLessThanOrEqual(TTL / 2);
        expect(await remaining()).toBeGreaterThan(0.3 * TTL);
      });

      it('changes neither a free key nor one with a third value', async () => {
        expect(await replace('a', 'b')).toEqual({ status: 'free' });
        expect(await store.inspect(key)).toBeNull();
        await acquire('c');
        expect(await replace('a', 'b')).toMatchObject({ status: 'taken' });
        expect((await store.inspect(key))?.value).toBe('c');
      });
    });

    describe('release', () => {
      it('frees the key once', async () => {
        await acquire('a');
        expect(await store.release(key, 'a', 0)).toBe('released');
        expect(await store.inspect(key)).toBeNull();
        expect(await store.release(key, 'a', 0)).toBe('expired');
      });

      it.each([0, 1_000])('does not change another value (keepFor %d)', async (keepFor) => {
        await acquire('a');
        expect(await store.release(key, 'b', keepFor)).toBe('stolen');
        expect((await store.inspect(key))?.value).toBe('a');
        expect(await remaining()).toBeGreaterThan(0.8 * TTL);
      });

      it('keeps the key taken for keepFor', async () => {
        await acquire('a');
        expect(await store.release(key, 'a', TTL * 3)).toBe('released');
        expect(await remaining()).toBeGreaterThan(TTL * 2);
        expect(await acquire('b')).toMatchObject({ status: 'taken' });
        await subject.expire(key);
        expect(await acquire('b')).toMatchObject({ status: 'acquired' });
      });
    });

    it('forceRelease frees the key, whoever holds it, and reports whether it was taken', async () => {
      await acquire('a');
      expect(await store.forceRelease(key)).toBe(true);
      expect(await store.inspect(key)).toBeNull();
      expect(await store.forceRelease(key)).toBe(false);
    });

    it('forceRelease with a value frees the key only if it holds that value', async () => {
      await acquire('a');
      expect(await store.forceRelease(key, 'b')).toBe(false);
      expect((await store.inspect(key))?.value).toBe('a');
      expect(await store.forceRelease(key, 'a')).toBe(true);
    });

    describe('scan and inspectAll', () => {
      /** Returns all names that a scan finds, without duplicates. */
      const walk = async (prefix: string): Promise<string[]> => {
        const found = new Set<string>();
        for await (const names of store.scan(prefix)) names.forEach((name) => found.add(name));
        return [...found].sort();
      };

      it('find all locks whose keys begin with a prefix, and take that prefix literally', async () => {
        const keys = ['', '1', '*', '[a]', '?', '\\', '{}', 'é🔒', '{a}b'].map((end) => `${key}${end}`).sort();
        for (const of of keys) await acquire('a', of);
        await acquire('a', `x${key}`);
        await store.acquireOrQueue({ key, value: 'b', ttl: TTL, tokens: 1, nextPollInMs: 1_000 });
        expect(await walk(key)).toEqual(keys);
        for (const end of ['*', '[a]', '[', '?', '\\', '{', '{}', 'é🔒'])
          expect(await walk(key + end)).toEqual(keys.filter((of) => of.startsWith(key + end)));
        expect(await walk(`${key}-`)).toEqual([]);
      });

      it('return each lock, or null for a free key', async () => {
        const keys = Array.from({ length: 100 }, (_, index) => `${key}-${index}`);
        for (const of of keys.filter((_, index) => index % 2 === 0)) await acquire('a', of);
        const found = await store.inspectAll(keys);
        expect(found.map((lock) => lock?.value)).toEqual(keys.map((_, index) => (index % 2 === 0 ? 'a' : undefined)));
        // Each server of a quorum has its own last token, and two reads may hear from different majorities.
        const varying = { ttl: expect.any(Number), ...(isQuorum && { lastToken: expect.any(Number) }) };
        expect(found[0]).toEqual({ ...(await store.inspect(`${key}-0`)), ...varying });
      });
    });

    it.each(['a value with spaces', 'ключ🔒', '"quoted"', '1', '0'])(
      'distinguishes the value %j from similar ones',
      async (value) => {
        await acquire(value);
        expect(await acquire(`${value}.`)).toMatchObject({ status: 'taken' });
        expect((await store.inspect(key))?.value).toBe(value);
        expect(await store.renew(key, value, TTL)).toBe('renewed');
        expect(await store.release(key, value, 0)).toBe('released');
      },
    );

    describe.each(['idle', 'active'])(
      'calls for one key in one turn of the event loop take effect in their order, with an %s store',
      (state) => {
        type Call = () => Promise<any>;
        const calls = {
          'acquire for a': () => acquire('a').then(({ status }) => status),
          'acquire for b': () => acquire('b').then(({ status }) => status),
          'renew for a': () => store.renew(key, 'a', TTL),
          'release of a': () => store.release(key, 'a', 0),
          inspect: () => store.inspect(key).then((stored) => stored?.value ?? null),
          forceRelease: () => store.forceRelease(key),
        } satisfies Record<string, Call>;
        type Name = keyof typeof calls;

        type Case = [holder: string, first: Name, second: Name, replies: unknown[]];
        const forcedFirst: Case[] = [
          ['a', 'forceRelease', 'acquire for b', [true, 'acquired']],
          ['a', 'forceRelease', 'release of a', [true, 'expired']],
        ];

        it.each<Case>([
          ['', 'acquire for a', 'acquire for b', ['acquired', 'taken']],
          ['', 'acquire for a', 'renew for a', ['acquired', 'renewed']],
          ['', 'acquire for a', 'release of a', ['acquired', 'released']],
          ['', 'acquire for a', 'inspect', ['acquired', 'a']],
          ['', 'acquire for a', 'forceRelease', ['acquired', true]],
          ['', 'renew for a', 'acquire for a', ['expired', 'acquired']],
          ['a', 'renew for a', 'release of a', ['renewed', 'released']],
          ['a', 'release of a', 'renew for a', ['released', 'expired']],
          ['a', 'release of a', 'acquire for b', ['released', 'acquired']],
          ['a', 'release of a', 'inspect', ['released', null]],
          ['a', 'release of a', 'forceRelease', ['released', false]],
          // A quorum reads the value before it force-releases it, so the second call could overtake the first.
          ...(isQuorum ? [] : forcedFirst),
        ])('held by "%s": %s, then %s', async (holder, first, second, replies) => {
          if (holder !== '') await acquire(holder);
          const underWay = state === 'active' ? acquire('x', uniqueKey()) : undefined;
          expect(await Promise.all([calls[first](), calls[second]()])).toEqual(replies);
          await underWay;
        });
      },
    );
  });
}
