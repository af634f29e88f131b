import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { decodeGreet, encodeGreet, GREET, UNIDENTIFIED } from '../../lib/locks/stores/scripts/greet.script.js';
import type { FormerServer, Greeting } from '../../lib/locks/stores/scripts/greet.script.js';
import { PASSWORD, urlFor } from '../support/least-acl.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { uniqueKey } from '../support/unique-key.js';

const MINUTE = 60_000;
const FIRST_CONNECTION = { runId: '', silentMs: 0 };

describe.each([
  ['reports its run ID', '+@all', 'former'],
  ['refuses INFO', '+@all -info', UNIDENTIFIED],
])('a server that %s', (_, commands, formerId) => {
  let server: RedisServer;
  let client: Redis;

  beforeAll(async () => {
    server = await startRedis({ settings: [`user locks on >${PASSWORD} ~* &* ${commands}`] });
    client = new Redis(urlFor(server), { enableReadyCheck: false });
  });

  afterAll(() => client.disconnect());

  const greet = async (key: string, former: FormerServer): Promise<Greeting> =>
    decodeGreet(await client.eval(GREET.lua, 1, key, ...encodeGreet(former)))!;

  const lostAgo = (ms: number): FormerServer => ({ runId: formerId, silentMs: ms, lostMs: ms });

  /** Returns the key of a note, as 0.11.0 writes it, whose grace period has ended this long ago. */
  async function oldNote(endedMs = MINUTE): Promise<string> {
    const key = uniqueKey('grace');
    const { runId } = await greet(key, FIRST_CONNECTION);
    await server.command('SET', key, `${runId} ${Date.now() - 2 * MINUTE} ${Date.now() - endedMs} - 0`, 'PX', MINUTE);
    return key;
  }

  it.each<[string, boolean, FormerServer]>([
    ['a first connection', false, FIRST_CONNECTION],
    ['a first connection after a failed dial', true, { ...FIRST_CONNECTION, lostMs: 500 }],
    ['a process that only asks', false, { runId: formerId, silentMs: 500 }],
    ['a process that has lost its server', true, lostAgo(500)],
    ['a process that had been idle for an hour', true, lostAgo(60 * MINUTE)],
  ])('begins a grace period for %s: %s', async (_case, begins, former) => {
    const key = uniqueKey('grace');
    const { grace } = await greet(key, former);
    expect([grace !== undefined, await server.command('EXISTS', key)]).toEqual([begins, Number(begins)]);
  });

  it('begins none for its own run ID, if it has one', async () => {
    const key = uniqueKey('grace');
    const { runId } = await greet(key, FIRST_CONNECTION);
    const { grace } = await greet(key, { ...lostAgo(500), runId });
    expect(grace === undefined).toBe(runId !== UNIDENTIFIED);
  });

  it('begins no second period for a process that is only late', async () => {
    expect((await greet(await oldNote(), lostAgo(2 * MINUTE))).grace).toMatchObject({ leftMs: 0 });
  });

  it('lets a holder confirm its reclaims, although a newcomer has begun a period right after the first', async () => {
    const key = await oldNote(0);
    await greet(key, { ...FIRST_CONNECTION, lostMs: 0 });
    const { grace } = await greet(key, { runId: formerId, silentMs: MINUTE });
    expect(grace).toMatchObject({ hasMissedServer: false });
  });

  it('begins a second period for a second loss, in which a holder that missed the first cannot reclaim', async () => {
    const key = await oldNote();
    const { grace } = await greet(key, lostAgo(MINUTE / 2));
    expect(grace).toMatchObject({ leftMs: 2_000, hasMissedServer: false });
    expect(grace?.masterSince).toBeGreaterThan(Date.now() - MINUTE);

    expect((await greet(key, lostAgo(2 * MINUTE))).grace).toMatchObject({ hasMissedServer: true });
  });
});
