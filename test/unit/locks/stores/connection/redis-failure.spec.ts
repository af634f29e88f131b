import { inspect } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import {
  isForbidden,
  toStoreFailure,
  withoutCommand,
} from '../../../../../lib/locks/stores/connection/redis-failure.js';

/** An error reply, as ioredis throws it. */
function reply(message: string): Error {
  const error = Object.assign(new Error(message), {
    command: { name: 'evalsha', args: ['sha', '1', 'lock:other', 'host:1:secret-token:1'] },
  });
  error.name = 'ReplyError';
  return error;
}

const TRANSIENT = [
  'ERR Connection refused',
  'upstream failure',
  'BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.',
  'UNKNOWNCODE of a server to come',
  "READONLY You can't write against a read only replica. script: a0b1, on @user_script:12.",
  "-READONLY You can't write against a read only replica.",
  "ERR Error running script (call to f_a0b1): @user_script:12: @user_script: 12: -READONLY You can't write against a read only replica. ",
  "ERR Error running script (call to f_a0b1): @user_script:3: -OOM command not allowed when used memory > 'maxmemory'. ",
  'ERR Error running script (call to f_a0b1): @user_script:3: Script killed by user with SCRIPT KILL... ',
  'ERR Script killed by user with SCRIPT KILL... script: a0b1, on @user_script:1.',
  "ERR Error running script (call to f_a0b1): @user_script: 3: -OOM command not allowed when used memory > 'maxmemory'. ",
];

const FINAL = [
  "NOPERM this user has no permissions to run the 'evalsha' command",
  'NOAUTH Authentication required.',
  'WRONGPASS invalid username-password pair or user is disabled.',
  "CROSSSLOT Keys in request don't hash to the same slot",
  "ERR unknown command 'evalsha', with args beginning with: ",
  'ERR unsupported command',
  "ERR wrong number of arguments for 'evalsha' command",
  'ERR Error compiling script (new function): user_script:1: unexpected symbol near ...',
  'ERR This instance has cluster support disabled',
  'ERR This Redis command is not allowed from script script: a0b1, on @user_script:1.',
  'ERR user_script:3: attempt to compare nil with number script: a0b1, on @user_script:3.',
  'ERR Error running script (call to f_a0b1): @user_script:3: user_script:3: attempt to perform arithmetic on a nil value ',
  'ERR Error running script (call to f_a0b1): @user_script:7: @user_script: 7: -NOPERM this user has no permissions ',
  'ERR operation not permitted',
];

describe('toStoreFailure', () => {
  it.each(TRANSIENT)('regards as temporary: %s', (message) => {
    expect(toStoreFailure(reply(message))).toMatchObject({
      transient: true,
      applied: 'unknown',
      // The message lacks the script name and line number that servers add to errors in scripts.
      message: message
        .replace(/^.*user_script: ?\d+: |^(?=-)| script: a0b1.*$/g, '')
        .replace(/^-/, '')
        .trim(),
      cause: { message },
    });
  });

  it.each(FINAL)('regards as permanent: %s', (message) => {
    expect(toStoreFailure(reply(message))).toMatchObject({ transient: false, applied: 'unknown' });
  });

  it.each([
    [
      'WRONGTYPE Operation against a key holding the wrong kind of value script: a0b1, on @user_script:12.',
      /another type.*choose another key/,
    ],
    [
      'ERR Error running script (call to f_a0b1): @user_script:12: WRONGTYPE Operation against a key holding the wrong kind of value ',
      /another type.*choose another key/,
    ],
    // Valkey 9.1 adds a line number. It must be removed, or the log would treat each script's OOM as a new failure.
    ['OOM command not allowed. script: on @user_script:98.', /^OOM command not allowed\.$/],
    ['NOPERM No permissions to access database', /^NOPERM No permissions to access database$/],
    ['MOVED 6035 10.0.0.7:6379', /Cluster node.*connect with \{ cluster: \[\.\.\.\] \}/],
  ])('explains: %s', (message, remedy) => {
    expect(toStoreFailure(reply(message), "redis.call('GET', key)").message).toMatch(remedy);
  });

  it.each([
    ["NOPERM this user has no permissions to run the 'evalsha' command", 'run EVALSHA', '+evalsha'],
    ["NOPERM User locks has no permissions to run the 'evalsha' command", 'run EVALSHA', '+evalsha'],
    [
      "ERR The user executing the script can't run this command or subcommand script: a0b1, on @user_script:3.",
      'run GET',
      '+get',
    ],
    [
      "ERR Error running script (call to f_a0b1): @user_script:3: @user_script: 3: The user executing the script can't run this command or subcommand ",
      'run GET',
      '+get',
    ],
    ["ERR The user executing the script can't run this command or subcommand", 'run GET or SET', '+get +set'],
    [
      "ERR ACL failure in script: User locks has no permissions to run the 'get' command script: a0b1, on @user_script:3.",
      'run GET',
      '+get',
    ],
    [
      'NOPERM this user has no permissions to access one of the keys used as arguments',
      'access a key',
      '~<keyPrefix>* and ~{*}<keyPrefix>*',
    ],
    ['NOPERM No permissions to access a key', 'access a key', '~<keyPrefix>* and ~{*}<keyPrefix>*'],
    [
      "ERR The user executing the script can't publish to the channel mentioned in the command script: a0b1, on @user_script:2.",
      'publish',
      '&<keyPrefix>inbox:*',
    ],
    [
      "ERR ACL failure in script: User locks has no permissions to access the 'lock:inbox:0:a' channel script: a0b1, on @user_script:2.",
      'publish',
      '&<keyPrefix>inbox:*',
    ],
  ])('names the missing permission: %s', (message, lacks, permission) => {
    const lua = "\nlocal a = redis.call('SET', KEYS[1], 1)\nlocal b = redis.pcall('GET', KEYS[1])\n";
    expect(toStoreFailure(reply(message), lua)).toMatchObject({
      transient: false,
      message: expect.stringMatching(
        new RegExp(`user may not ${lacks}.*NOPERM.*grant ${permission.replace(/[*+{}|]/g, '\\$&')} to the user`),
      ),
    });
  });

  it('regards an error that is not a reply as a broken connection, and keeps its name and message', () => {
    const error = Object.assign(new Error('Command aborted due to connection close'), {
      command: { args: ['host:1:secret-token:1'] },
    });
    error.name = 'AbortError';
    const failure = toStoreFailure(error);
    expect(failure).toMatchObject({
      transient: true,
      applied: 'unknown',
      cause: { name: 'AbortError', message: error.message },
    });
  });

  it.each([
    reply('OOM command not allowed'),
    reply("ERR unknown command 'evalsha', with args beginning with: 'a0b1' '1' 'lock:a' 'host:1:secret-token:1' "),
    Object.assign(new Error('Command timed out'), { command: { args: ['secret-token'] } }),
  ])('reveals nothing of the command: %s', (error) => {
    expect(inspect(toStoreFailure(error), { depth: 9, showHidden: true })).not.toContain('secret-token');
  });
});

it('withoutCommand() uses the code of an error without a message', () => {
  const error = Object.assign(new AggregateError([], ''), { code: 'ECONNREFUSED' });
  expect(withoutCommand(error)).toMatchObject({ name: 'AggregateError', message: 'ECONNREFUSED' });
});

it.each([
  ['NOPERM this user has no permissions to access one of the channels used as arguments', true],
  ['ERR unknown command `subscribe`, with args beginning with: ', true],
  ['NOAUTH Authentication required.', false],
  ['WRONGPASS invalid username-password pair', false],
  ['BUSY Redis is busy', false],
  ['upstream failure', false],
])('isForbidden() for %s: %s', (message, expected) => {
  expect(isForbidden(new Error(message))).toBe(expected);
});
