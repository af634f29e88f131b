import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { permitsPrefixOf } from '../../../../lib/locks/engine/store/permits.js';
import { keysOf, markerOf } from '../../../../lib/locks/stores/redis/redis-keys.js';
import { ACQUIRE_OR_QUEUE } from '../../../../lib/locks/stores/scripts/acquire-or-queue.script.js';
import { ACQUIRE } from '../../../../lib/locks/stores/scripts/acquire.script.js';
import type { LockScript } from '../../../../lib/locks/stores/scripts/define-script.js';
import { FORCE_RELEASE } from '../../../../lib/locks/stores/scripts/force-release.script.js';
import { decodeGreet, GREET } from '../../../../lib/locks/stores/scripts/greet.script.js';
import { IDENTIFY } from '../../../../lib/locks/stores/scripts/identify.script.js';
import { INSPECT } from '../../../../lib/locks/stores/scripts/inspect.script.js';
import { CLUSTER_INBOX, GRANTED } from '../../../../lib/locks/stores/scripts/queue.lua.js';
import { RECLAIM } from '../../../../lib/locks/stores/scripts/reclaim.script.js';
import { encodeLeaveQueue, encodeRelease, RELEASE } from '../../../../lib/locks/stores/scripts/release.script.js';
import { RENEW } from '../../../../lib/locks/stores/scripts/renew.script.js';
import { REPLACE } from '../../../../lib/locks/stores/scripts/replace.script.js';
import { REVOKE } from '../../../../lib/locks/stores/scripts/revoke.script.js';
import { FakeClock } from '../../../support/fake-clock.js';
import { randomFrom } from '../../../support/random.mjs';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';
import { SEED } from '../../../support/seed.js';
import {
  GRACE_KEY,
  NEWS,
  readMessage,
  SimulatedRedis,
  SPACE,
  type Message,
  type ScriptCall,
} from './simulated-redis.js';

const ROUNDS = 40;
const CALLS = 40;
/** How long a round of calls may take. No key expires this soon. In a slower round, Redis and the fake may differ. */
const ROUND_MS = 200;
const TTL = 1_000_000;
/** Times and fencing tokens before and after all that a round has. */
const FUTURE = 9e15;
const TIMES = [1, FUTURE];
const PLAIN = ['host:1:a#1', 'host:2:b#1', 'host:3:c#1 about it'];
const SHARED = ['.2.host:1:a#2', '.2.host:2:b#2', '.3.host:3:c#2/about%20it', '.0.host:1:a#3', '.0.host:2:b#3'];
const LISTENING = ['inbox:1', 'inbox:2', `${CLUSTER_INBOX}1`, NEWS];
/** The last two have no subscriber here. They stand for a process on another Cluster node, and for a dead process. */
const INBOXES = [...LISTENING.slice(0, 3), `${CLUSTER_INBOX}2`, 'inbox:3'];

const random = randomFrom(SEED);
const oneOf = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)] as T;

let server: RedisServer;
let client: Redis;
let subscriber: Redis;
const heard: Message[] = [];

beforeAll(async () => {
  server = await startRedis();
  // With RESP2, replies have the same types that a Lua script gets.
  client = new Redis(server.url, { protocol: 2 });
  subscriber = new Redis(server.url, { protocol: 2 });
  subscriber.on('message', (_, text: string) => text !== GRANTED && heard.push(readMessage(text)));
  await subscriber.subscribe(...LISTENING);
});
afterAll(async () => {
  for (const each of [client, subscriber]) each.disconnect();
  await server.stop('SIGKILL');
});

/** Picks a random script call for one of two locks. With `isInQuorum`, the server may refuse to grant locks. */
function draw(keys: readonly [string, string], values: readonly string[], isInQuorum: boolean): ScriptCall {
  const [key, value, inbox] = [oneOf(keys), oneOf(values), oneOf(INBOXES)];
  const mark = permitsPrefixOf(value);
  const call = (script: LockScript<unknown>, ...args: readonly (string | number)[]): ScriptCall => {
    const marker = isInQuorum ? markerOf(SPACE) : undefined;
    const variant = typeof script.inGrace === 'object' ? oneOf([script, { ...script, ...script.inGrace }]) : script;
    return { script: variant, keys: keysOf(SPACE, key, script.keys, marker), args: args.map(String) };
  };
  const comes = oneOf(['', '', '1500']);
  const offer = isInQuorum ? '' : value.includes(' ') ? '-' : oneOf([mark || '-', `2 ${value} 7.0.0`]);
  return oneOf<() => ScriptCall>([
    () => (mark ? call(ACQUIRE_OR_QUEUE, '', value, TTL, 3, '-', '') : call(ACQUIRE, value, TTL, 3)),
    () => call(ACQUIRE_OR_QUEUE, inbox, value, TTL, 2, comes, offer),
    () => call(RENEW, value, TTL, 0, 2, oneOf([0, 3_000]), inbox),
    () => call(RELEASE, ...encodeLeaveQueue(inbox, oneOf(['', value]))),
    () => call(RENEW, value, TTL, oneOf([0, 1]), 0, 0, ''),
    () => call(REPLACE, value, oneOf(PLAIN), TTL, 1),
    () =>
      call(RELEASE, ...encodeRelease(value, oneOf([0, 0, TTL / 2]), { heldFor: oneOf([0, 3_000]), longestTtl: TTL })),
    () => call(FORCE_RELEASE, NEWS, oneOf(['', value])),
    () =>
      call(RECLAIM, value, oneOf([0, TTL]), oneOf(TIMES), oneOf([0, FUTURE, FUTURE]), oneOf(TIMES), oneOf(TIMES), NEWS),
    () => call(REVOKE, value, oneOf(TIMES), NEWS),
    () => ({ script: INSPECT, keys: keysOf(SPACE, key, INSPECT.keys), args: [] }),
    () => ({
      script: IDENTIFY,
      keys: [markerOf(SPACE)],
      args: [oneOf(['', 'a', 'b']), '0', oneOf(['5', '9'])],
    }),
  ])();
}

/** Splits replies and messages into text, which must match exactly, and long numbers, which depend on the time. */
function split(seen: object): readonly [text: string, numbers: readonly number[]] {
  const text = JSON.stringify(seen, undefined, 1);
  return [text.replaceAll(/\d{3,}/gu, 'N'), (text.match(/\d{3,}/gu) ?? []).map(Number)];
}

/** Makes a script read a fixed time. Time decides the queue order, so Redis and the fake need the same time. */
function withClockAt(ms: number, lua: string): string {
  return lua.replaceAll("= redis.pcall('TIME')", `= {'${Math.floor(ms / 1_000)}', '${(ms % 1_000) * 1_000}'}`);
}

function attempt({ script }: ScriptCall, ask: () => unknown): unknown {
  try {
    const reply = ask();
    return 'decode' in script ? (script as LockScript<unknown>).decode(reply, false) : reply;
  } catch (error) {
    return String(error).includes('OOM') ? 'OOM' : String(error);
  }
}

it.each([
  ['one holder', PLAIN, false],
  ['several holders', [...SHARED, 'host:1:a#1'], false],
  ['a quorum', PLAIN, true],
])(`the simulated server replies and notifies as Redis does: %s (SEED=${SEED})`, async (_, values, isInQuorum) => {
  for (let round = 0; round < ROUNDS; round += 1) {
    await client.flushall();
    const calls = Array.from({ length: CALLS }, () => draw(['one', 'two'], values, isInQuorum));
    const full = calls.map(() => random() < 0.2);
    const begin = Date.now();
    const batch = client.pipeline();
    calls.forEach(({ script, keys, args }, index) => {
      batch.config('SET', 'maxmemory', full[index] ? 1 : 0);
      batch.eval(withClockAt(begin + index, script.lua), keys.length, ...keys, ...args);
    });
    const replies = (await batch.config('SET', 'maxmemory', 0).exec()) ?? [];
    // Once the subscriber has its reply to PING, it has also received all earlier messages.
    await subscriber.ping();
    const messages = heard.splice(0);
    // Every key must have an expiry, except for the quorum marker.
    const left = (await client.keys('*')).filter((name) => name !== markerOf(SPACE));
    expect(await Promise.all(left.map((name) => client.pttl(name)))).not.toContain(-1);

    let now = 0;
    const simulated = new SimulatedRedis(Object.assign(new FakeClock(), { epoch: () => now }));
    const received: Message[] = [];
    for (const inbox of LISTENING)
      simulated.subscribe(inbox, (message) => {
        // The simulated server sends a forced release to every subscriber. Redis only sends it on `NEWS`.
        if (message.takenAway === undefined || inbox === NEWS) received.push(message);
      });
    const seen = calls.map((call, index) => {
      const [failure, reply] = replies[2 * index + 1] ?? [];
      now = begin + index;
      simulated.hasMemorySince = full[index] ? Infinity : 0;
      const real = attempt(call, () => {
        if (failure) throw failure;
        return reply;
      });
      return { call: `${call.script.name} ${call.args.join()}`, real, own: attempt(call, () => simulated.run(call)) };
    });
    const [expected, times] = split([...seen.map(({ call, real }) => [call, real]), messages]);
    const [text, ownTimes] = split([...seen.map(({ call, own }) => [call, own]), received]);
    expect(text).toBe(expected);
    // Times may differ a little. Fencing tokens are times in microseconds, so the tolerance grows with the number.
    times.forEach((time, index) =>
      expect(Math.abs(time - (ownTimes[index] ?? NaN))).toBeLessThan(2 * ROUND_MS + time / 4e9),
    );
  }
});

it('the simulated server greets as Redis does', async () => {
  const simulated = new SimulatedRedis(new FakeClock());
  // A first connection, two processes that come from other servers, and one that has missed the later of those.
  const greetings = [
    ['', '0', '', ''],
    ['first', '9000', '9000', '9000'],
    ['second', '5000', '5000', '5000'],
    ['first', '9000', '9000', '9000'],
  ];
  const factsOf = (reply: unknown): unknown => {
    const { runId, grace } = decodeGreet(reply) ?? {};
    return [typeof runId, grace && [grace.leftMs > 0, grace.hasMissedServer, grace.masterSince - grace.startedAt]];
  };

  await client.flushall();
  for (const args of greetings) {
    const real = await client.eval(GREET.lua, 1, GRACE_KEY, ...args);
    expect(factsOf(simulated.run({ script: GREET, keys: [GRACE_KEY], args }))).toEqual(factsOf(real));
  }
});
