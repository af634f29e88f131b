import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import type { Script } from '../../lib/locks/stores/connection/script.interface.js';
import { ACQUIRE } from '../../lib/locks/stores/scripts/acquire.script.js';
import { uniqueKey } from '../support/unique-key.js';
import { useAppClient } from '../support/use-app-client.js';

const TTL = '600000';

/** `lock-store.ts` and the simulation also run these scripts. This spec has the details that they do not check. */
describe('the scripts on a real server', () => {
  let client: Redis;
  let lock: string;
  let fence: string;

  const run = ({ lua }: Script, keys: string[], ...args: string[]): Promise<any> =>
    client.eval(lua, keys.length, ...keys, ...args);
  const acquire = (value: string): Promise<number> => run(ACQUIRE, [lock, fence], value, TTL, '1');

  const now = async (): Promise<number> => {
    const [seconds, micros] = (await client.time()).map(Number) as [number, number];
    return seconds * 1e6 + micros;
  };

  beforeAll(() => {
    client = useAppClient(new Redis(process.env.TEST_REDIS_URL ?? ''));
  });
  beforeEach(() => {
    lock = uniqueKey('lock');
    fence = `{${lock}}:fence`;
  });

  describe('acquire', () => {
    it("replies the server's time in microseconds", async () => {
      const before = await now();
      const token = await acquire('a');
      expect(token).toBeGreaterThanOrEqual(before);
      expect(token).toBeLessThanOrEqual(await now());
      expect(await client.get(fence)).toBe(String(token));
    });

    it.each([
      { holder: 'foreign', wakes: false },
      { holder: 'host:42:instance:7', wakes: false },
      { holder: 'host-1.example:42:instance#7', wakes: true },
      { holder: 'host:42:instance#7 with metadata', wakes: true },
      { holder: 'reserved lock:inbox:0:abc', wakes: true },
      { holder: 'reserved poll lock:inbox:0:abc', wakes: true },
      { holder: 'reserved host:1:abc#1', wakes: false },
    ])(
      'replies -2 - 2 * ms for a lock with the value $holder, or one less if its release wakes nobody (wakes: $wakes)',
      async ({ holder, wakes }) => {
        await client.set(lock, holder, 'PX', 500_000);
        const reply = await acquire('a');
        expect(reply).toBeLessThan(-2 - 2 * 300_000);
        expect(reply).toBeGreaterThanOrEqual(-3 - 2 * 500_000);
        expect(reply % 2 === 0).toBe(wakes);
      },
    );

    it.each([
      ['a text', () => client.set(fence, 'no number')],
      ['a number far in the future', () => client.set(fence, '9007199254740992')],
      ['1e308', () => client.set(fence, '1e308')],
      ['inf', () => client.set(fence, 'inf')],
      ['nan', () => client.set(fence, 'nan')],
    ])('overwrites a last token that is %s', async (_, spoil) => {
      await spoil();
      const token = await acquire('a');
      expect(token).toBeLessThanOrEqual(await now());
      expect(await client.get(fence)).toBe(String(token));
    });
  });
});
