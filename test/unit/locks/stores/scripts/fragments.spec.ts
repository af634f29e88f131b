import { describe, expect, it } from '@jest/globals';
import { readLuaScripts } from '../../../../package/surface/lua-scripts.js';
import { namesInLua } from './lua-names.js';
import { readFragments, type Fragment } from './read-fragments.js';

/** A placeholder argument for fragments. It only uses a Lua built-in, so it adds no variable to the fragment. */
const ANY = 'ARGV[1]';

/** Arguments for the Lua fragments that are functions. They make each fragment use all variables that it declares. */
const ARGUMENTS: Readonly<Record<string, readonly unknown[]>> = {
  compareWithLongest: [ANY],
  failIfReadOnly: [ANY],
  fenceTtlFor: [ANY],
  issueTokens: [{ count: ANY, leaseMs: ANY, hasMinToken: true }],
  leaveQueue: [ANY],
  noteLease: [ANY],
  noteReclaim: [ANY],
  publishForceReleased: [ANY, ANY],
  publishGrant: [{ inbox: ANY, value: ANY, attempt: ANY }],
  readClock: [''],
  refuseIfQuarantined: [ANY],
  refuseOnReplica: [ANY, ANY],
  refuseSetOnReplica: [ANY],
};

const fragments = await readFragments();
const scripts = await readLuaScripts();

function textOf({ name, value }: Fragment): string {
  if (typeof value === 'string') return value;

  const args = ARGUMENTS[name];
  if (args === undefined) throw new Error(`Add the arguments for ${name}() to ARGUMENTS.`);
  return value(...args);
}

describe('a fragment of Lua', () => {
  it.each([...fragments])('says what it reads, defines and assigns: $name in $file', (fragment) => {
    expect(fragment.declared).toEqual(namesInLua(textOf(fragment)));
  });
});

describe('a script', () => {
  it.each([...scripts])('defines each name before a fragment uses it: $name', ({ lua }) => {
    expect(namesInLua(lua)).toMatchObject({ reads: [], assigns: [] });
  });
});

describe('namesInLua()', () => {
  it.each([
    ['clock[1] * 1000', { reads: ['clock'] }],
    ["redis.call('GET', KEYS[1]) -- key", {}],
    ['return { field = holder.value }', { reads: ['holder'] }],
    ['local now = now', { reads: ['now'], defines: ['now'] }],
    ['do local now = 1 end return now', { reads: ['now'] }],
    ['local function read(key) return key, now end', { reads: ['now'], defines: ['read'] }],
    ['local token token = 1', { defines: ['token'] }],
    ['token = token + 1', { reads: ['token'], assigns: ['token'] }],
    ['function read() end', { assigns: ['read'] }],
  ])('understands %s', (text, names) => {
    expect(namesInLua(text)).toEqual({ reads: [], defines: [], assigns: [], ...names });
  });
});
