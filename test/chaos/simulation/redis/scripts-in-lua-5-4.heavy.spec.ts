import { execFileSync } from 'node:child_process';
import { expect, it } from '@jest/globals';
import { permitsPrefixOf } from '../../../../lib/locks/engine/store/permits.js';
import type { Script } from '../../../../lib/locks/stores/connection/script.interface.js';
import { ACQUIRE_OR_QUEUE } from '../../../../lib/locks/stores/scripts/acquire-or-queue.script.js';
import { ACQUIRE } from '../../../../lib/locks/stores/scripts/acquire.script.js';
import { CHECK_ACL } from '../../../../lib/locks/stores/scripts/check-acl.script.js';
import type { LockScript } from '../../../../lib/locks/stores/scripts/define-script.js';
import { DROP_RESTORED_MARKER } from '../../../../lib/locks/stores/scripts/drop-restored-marker.script.js';
import { EXCHANGE_REPORTS } from '../../../../lib/locks/stores/scripts/exchange-reports.script.js';
import { FORCE_RELEASE } from '../../../../lib/locks/stores/scripts/force-release.script.js';
import { GREET } from '../../../../lib/locks/stores/scripts/greet.script.js';
import { IDENTIFY } from '../../../../lib/locks/stores/scripts/identify.script.js';
import { INSPECT } from '../../../../lib/locks/stores/scripts/inspect.script.js';
import { LIST_GIVE_UPS } from '../../../../lib/locks/stores/scripts/list-give-ups.script.js';
import { NOTE_GIVE_UPS } from '../../../../lib/locks/stores/scripts/note-give-ups.script.js';
import { PING_CHANNEL } from '../../../../lib/locks/stores/scripts/ping-channel.script.js';
import { READ_RECORD } from '../../../../lib/locks/stores/scripts/read-record.script.js';
import { RECLAIM } from '../../../../lib/locks/stores/scripts/reclaim.script.js';
import { encodeLeaveQueue, encodeRelease, RELEASE } from '../../../../lib/locks/stores/scripts/release.script.js';
import { REMOVE_RECORD } from '../../../../lib/locks/stores/scripts/remove-record.script.js';
import { RENEW } from '../../../../lib/locks/stores/scripts/renew.script.js';
import { REPLACE } from '../../../../lib/locks/stores/scripts/replace.script.js';
import { RESERVE } from '../../../../lib/locks/stores/scripts/reserve.script.js';
import { REVOKE } from '../../../../lib/locks/stores/scripts/revoke.script.js';
import { TRIAL } from '../../../../lib/locks/stores/scripts/trial.script.js';
import { WRITE_RECORD } from '../../../../lib/locks/stores/scripts/write-record.script.js';
import { readLuaScripts } from '../../../package/surface/lua-scripts.js';
import { LUA_PROGRAM } from '../../../support/lua-program.js';
import { randomFrom } from '../../../support/random.mjs';
import { requireProgram } from '../../../support/require-program.js';
import { SEED } from '../../../support/seed.js';
import { runLua } from './lua.js';
import { RedisData } from './redis-data.js';

/*
 * Random calls run on the simulated server, which `simulated-redis.timed.spec.ts` compares with Redis. Real Lua 5.4
 * then runs the same scripts with the recorded replies, and must send the same commands and return the same results.
 */

const CALLS = 4_000;
const PLAIN = ['host:1:a#1', 'host:2:b#1', 'host:3:c#1'];
const SHARED = ['.2.host:1:a#2', '.2.host:2:b#2', '.3.host:3:c#2', '.0.host:1:a#3', '.0.host:2:b#3', 'host:1:a#1'];
const RUN_IDS = ['first', 'second', 'third'];
const INBOXES = ['inbox:1', 'inbox:2', 'inbox:3', 'inbox:ended'];

/** Prints each command and result. A float prints with its fraction, such as `3.0`. */
const HARNESS = /* lua */ `
local function show(value)
  if type(value) ~= 'table' then return tostring(value or false) end
  local parts = {}
  for i, part in ipairs(value) do parts[i] = show(part) end
  return table.concat(parts, ',')
end

local scripts = {}
local function run(name, keys, args, replies)
  local function call(...)
    print(show({ ... }))
    return table.remove(replies, 1)
  end
  KEYS, ARGV, redis = keys, args, { call = call, pcall = call, sha1hex = function(text) return call('SHA1HEX', text) end }
  local _, result = pcall(scripts[name])
  print(name .. ' returns ' .. show(result))
end
`;

interface Call {
  readonly script: Script;
  readonly keys: readonly string[];
  readonly args: readonly (string | number)[];
}

const random = randomFrom(SEED);
const oneOf = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)] as T;

/** Picks a random script call. For a quorum server, `marker` contains its marker key. Otherwise, `marker` is empty. */
function draw(values: readonly string[], marker: readonly string[], nowUs: number): Call {
  const [value, inbox, ttl] = [oneOf(values), oneOf(INBOXES), oneOf([500, 3_000, 100_000])];
  const floor = marker.map(() => nowUs + oneOf([-5_000, 5_000]));
  const offer = marker.length > 0 ? '' : oneOf([permitsPrefixOf(value) || '-', `2 ${value} 7.0.0`]);
  const record = JSON.stringify({ [oneOf(['tick', 'keepUntil', 'next'])]: Math.floor(nowUs / 1_000) + 200 });
  const call = (script: LockScript<unknown>, ...args: Call['args']): Call => {
    const variant = typeof script.inGrace === 'object' ? oneOf([script, script.inGrace]) : script;
    return { script: variant, keys: [...script.keys, ...marker], args };
  };
  const [lastToken, startedAt] = [nowUs + oneOf([-500_000, 0, 5_000]), nowUs + oneOf([-500_000, 5_000])];
  const graceEndsAt = Math.floor(nowUs / 1_000) + oneOf([-1, 2_000, 2_000]);

  return oneOf([
    permitsPrefixOf(value)
      ? call(ACQUIRE_OR_QUEUE, '', value, ttl, 3, '-', '')
      : call(ACQUIRE, value, ttl, 3, ...floor),
    call(ACQUIRE_OR_QUEUE, inbox, value, ttl, 2, oneOf(['', '', 150, 1_500]), offer, ...floor),
    call(ACQUIRE_OR_QUEUE, inbox, value, ttl, 2, '', offer, ...floor),
    call(RENEW, value, ttl, 0, 2, oneOf([-1, 0, 3_000]), inbox, ...floor),
    call(RENEW, value, ttl, oneOf([0, 1]), 0, 0, ''),
    call(RELEASE, ...encodeLeaveQueue(inbox, oneOf(['', value]))),
    call(RELEASE, ...encodeRelease(value, oneOf([0, 0, 1, 2_000]), { heldFor: oneOf([0, 3_000]), longestTtl: ttl })),
    call(REPLACE, value, oneOf(PLAIN), oneOf([ttl, -200]), 1),
    call(FORCE_RELEASE, 'news', oneOf(['', value])),
    call(RECLAIM, value, oneOf([0, ttl]), lastToken, graceEndsAt, startedAt, startedAt + oneOf([0, 1e6]), 'news'),
    call(REVOKE, oneOf([value, 'host:4:d#1', 'host:4:d#2']), lastToken, 'news'),
    call(INSPECT),
    call(NOTE_GIVE_UPS, ...oneOf([[], [2, oneOf([0, 900]), oneOf([0, 7]), oneOf([0, 1])]])),
    { script: LIST_GIVE_UPS, keys: ['recent'], args: [2, ...oneOf([[], [value], [value, inbox]])] },
    { script: EXCHANGE_REPORTS, keys: ['stalls'], args: [oneOf(['p#1', 'p#12']), oneOf(['', '{"a":"b c"}'])] },
    call(TRIAL),
    call(READ_RECORD),
    call(REMOVE_RECORD, ttl),
    call(WRITE_RECORD, oneOf([1, 2, nowUs]), record, ttl, oneOf([0, 1, nowUs])),
    { script: IDENTIFY, keys: ['marker'], args: [oneOf(['', 'a']), 5_000, ttl] },
    { script: DROP_RESTORED_MARKER, keys: ['marker'], args: [] },
    {
      script: GREET,
      keys: ['grace'],
      args: [oneOf(['', '?', ...RUN_IDS]), oneOf([0, 3_000, 400_000]), oneOf(['', 3_000]), oneOf(['', 0, 3_000])],
    },
    { script: RESERVE, keys: ['key', 'other'], args: [oneOf(PLAIN)] },
    { script: CHECK_ACL, keys: ['rights'], args: [] },
    { script: PING_CHANNEL, keys: ['offers'], args: [inbox] },
  ]);
}

/** The reply to `INFO`, of a server that changes every few seconds. */
function infoAt(nowUs: number): string {
  const runId = RUN_IDS[Math.floor(nowUs / 5_000_000) % RUN_IDS.length];
  return `run_id:${runId} server_time_usec:${nowUs} uptime_in_seconds:1 second_repl_offset:${oneOf([-1, 7])} aof_enabled:${oneOf([0, 1])}`;
}

function toLua(value: unknown): string {
  if (Array.isArray(value)) return `{${value.map(toLua).join()}}`;
  if (typeof value === 'string') return `[==[${value}]==]`;
  return typeof value === 'object' ? "{ ok = 'OK' }" : JSON.stringify(value);
}

it.each([
  ['one holder', PLAIN, []],
  ['several holders', SHARED, []],
  ['a quorum', PLAIN, ['marker']],
])(`every script does the same in Lua 5.4: %s (SEED=${SEED})`, async (_, values, marker) => {
  let nowUs = 1_765_000_000_000_000;
  const data = new RedisData({
    now: () => Math.floor(nowUs / 1_000),
    time: () => nowUs,
    isFull: () => false,
    info: () => infoAt(nowUs),
    publish: (channel) => (channel === 'inbox:ended' ? 0 : 1),
  });
  const scripts = await readLuaScripts();
  const program = [HARNESS, ...scripts.map(({ name, lua }) => `scripts['${name}'] = function() ${lua}\nend`)];
  const expected: string[] = [];

  for (let index = 0; index < CALLS; index += 1) {
    nowUs += oneOf([0, 1, 1_234, 20_000, 400_000]);
    const { script, keys, args } = draw(values, marker, nowUs);
    const run = data.begin();
    const replies: unknown[] = [];
    const result = runLua(script.lua, keys, args.map(String), (...command) => {
      expected.push(command.join());
      replies.push(run(...command));
      return replies.at(-1);
    });
    expected.push(`${script.name} returns ${([result ?? false] as unknown[]).join()}`);
    program.push(`run(${[script.name, keys, args.map(String), replies].map(toLua).join()})`);
  }

  const options = { input: program.join('\n'), encoding: 'utf8', maxBuffer: 2 ** 26 } as const;
  const printed = execFileSync(requireProgram(LUA_PROGRAM), ['-'], options).split('\n');
  const first = expected.findIndex((line, index) => line !== printed[index]);
  expect(printed[first]).toBe(expected[first]);
  expect(scripts.filter(({ name }) => !printed.some((line) => line.startsWith(`${name} returns`)))).toEqual([]);
});
