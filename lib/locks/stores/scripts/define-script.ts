import type { ListName } from '../../engine/store/give-up-store.interface.js';
import { Refusal } from '../connection/refusals.js';
import type { Script } from '../connection/script.interface.js';
import { luaConstants } from './lua-template.js';
import { unlessQuarantined } from './quorum.lua.js';

/** The Redis keys that belong to one lock. `KEY_COMMENTS` below says what each one holds. */
export type LockPart =
  | 'key'
  | 'fence'
  | 'queue'
  | 'offers'
  | 'reclaims'
  | 'job'
  | 'removed'
  | 'intact'
  | 'trial'
  | 'note'
  | 'stalls'
  | ListName;

/** The Lua comment that is generated next to each key's declaration in a script. */
const KEY_COMMENTS: Readonly<Record<LockPart | 'marker', string>> = {
  key: 'the lock; its value says who holds it',
  fence: 'the last fencing token',
  queue: 'the waiting processes, a sorted set',
  offers: 'what each waiting process wants, a hash',
  reclaims: 'the holders that have reclaimed the lock, or must not, a hash',
  job: 'the record of the job',
  removed: 'the last record that was removed',
  intact: 'since when this server has had the record of the job',
  trial: 'a key that does not exist, before or afterwards',
  note: 'how many callers gave up during a hold',
  stalls: 'what each process reports about its stalled transactions, a sorted set',
  recent: 'the keys on which callers gave up last, a sorted set',
  suspects: 'the keys that may be stuck, a sorted set',
  marker: 'only passed to a server of a quorum',
};

/** The `ARGV` of one call. Each script's file has the functions that encode its arguments. */
export type ScriptArgs = readonly string[];

/** A script that works on the keys of one lock. */
export interface LockScript<Outcome> extends Script {
  /**
   * The keys of the lock that the script needs, in the order of `KEYS`. On a quorum, the key with the server's node ID
   * follows.
   */
  readonly keys: readonly LockPart[];
  /** Decodes the reply, and may throw a `StoreFailure`. If `isResent`, the server may have run the script twice. */
  readonly decode: (reply: unknown, isResent: boolean) => Outcome;
}

export interface ScriptInit {
  readonly lua: string;
  /** Whether the reply is delivered without checking that the server is still the master. See `Script`. */
  readonly skipsMasterCheck: boolean;
  /** Whether executing the script twice is harmless. Default: `true`. */
  readonly isIdempotent?: boolean | undefined;
  /** Whether the script only tests the server, so that its errors are expected. See `Script`. Default: `false`. */
  readonly expectsErrors?: boolean | undefined;
  /**
   * What happens to a call during the grace period after a restart or a failover. See `Script`. Default: it runs as
   * usual.
   */
  readonly inGrace?: 'waits' | 'fails' | undefined;
}

export interface LockScriptInit<Outcome> extends Omit<ScriptInit, 'lua'> {
  /** Becomes the comment on the script's first line. */
  readonly summary: string;
  /** The keys, in the order of `KEYS`. Each becomes a Lua local with the same name. */
  readonly keys: LockScript<Outcome>['keys'];
  /** Whether the Lua needs `marker`, the key with a quorum server's node ID, which is passed last. Default: `false`. */
  readonly usesMarker?: boolean;
  /** The name of each argument and its comment, in the order of `ARGV`. An argument that is not passed is `nil`. */
  readonly args: Readonly<Record<string, string>>;
  /** Reply codes, which are declared as Lua locals with the same names. */
  readonly replies?: Readonly<Record<string, number>>;
  /** The Lua code that follows the generated declarations of keys, arguments and reply codes. */
  readonly body: string;
  /** Lua that only runs during the grace period after a restart or a failover, before `body`. */
  readonly gracePrelude?: string;
  /** Whether the script renews a lease, and so may skip ahead of a long backlog. See `Script`. Default: `false`. */
  readonly isUrgent?: boolean;
  /** Whether the script is sent again if the process exits before the reply. See `Script`. Default: `false`. */
  readonly isRepeatedAtExit?: boolean;
  /** Turns the reply into an outcome. May throw a `StoreFailure`. */
  readonly decode: (reply: number, isResent: boolean) => Outcome;
}

/**
 * Scripts run in Lua 5.1 on Redis and Valkey, and in Lua 5.4 on Dragonfly. So a script converts text with `tonumber()`
 * before it compares, rounds each quotient with `math.floor()`, and turns a number into text only with
 * `string.format()`. Lua 5.4 would write a whole quotient as `3.0`, and Lua 5.1 a fencing token as `1.7e+15`.
 *
 * Six more rules hold for all scripts:
 *
 * - A replica must not answer. So each path tries a write before it replies, if need be with `refuseOnReplica()`.
 * - A server whose memory is full refuses `SET`, `ZADD` and `HSET`, but only as the first write of a script. So a
 *   script that serves a holder begins with a write that takes no memory.
 * - Lua creates a local function each time it reaches its text. So functions are defined after the fast paths.
 * - An argument costs the server about a third as much as a command. So one that the fast paths rarely need comes last,
 *   and is only passed when it is needed.
 * - Redis up to 7.0 is slow to format a number. So the fast paths pass constant numbers to commands as text.
 * - Arithmetic converts text by itself, and `tonumber()` of Lua 5.1 parses it twice. So the fast paths calculate with
 *   text directly, which saves the server 3 % of its instructions for a free lock. In Lua 5.4, the string library
 *   does this conversion. Dragonfly loads that library (`InitLua()` in its interpreter).
 */
export function defineScript(name: string, init: ScriptInit): Script {
  const { lua, skipsMasterCheck, isIdempotent = true, expectsErrors = false, inGrace } = init;
  return Object.freeze({ name, lua, skipsMasterCheck, isIdempotent, expectsErrors, inGrace });
}

/** Defines a script that begins by naming its keys, arguments and reply codes, and replies with one integer. */
export function defineLockScript<Outcome>(name: string, init: LockScriptInit<Outcome>): LockScript<Outcome> {
  const { summary, keys, usesMarker = false, args, replies, body, gracePrelude, decode } = init;
  const { isUrgent = false, isRepeatedAtExit = false } = init;

  const keyNames = usesMarker ? [...keys, 'marker' as const] : keys;
  const keyComments = Object.fromEntries(keyNames.map((key) => [key, KEY_COMMENTS[key]]));
  const paragraphs = [`-- ${summary}`, declareLocals('KEYS', keyComments), declareLocals('ARGV', args)];
  if (replies !== undefined) paragraphs.push(luaConstants(replies));
  const define = (as: string, ...code: readonly string[]): Script =>
    defineScript(as, { ...init, lua: [...paragraphs, ...code].join('\n\n') });
  const script = define(name, body);
  const inGrace = gracePrelude === undefined ? init.inGrace : define(`${name}-in-grace`, gracePrelude, body);

  const decodeInteger = (reply: unknown, isResent: boolean): Outcome => decode(toInteger(reply), isResent);
  return Object.freeze({ ...script, isUrgent, isRepeatedAtExit, inGrace, keys, decode: decodeInteger });
}

function declareLocals(table: 'KEYS' | 'ARGV', comments: Readonly<Record<string, string>>): string {
  return Object.entries(comments)
    .map(([name, comment], index) => `local ${name} = ${table}[${index + 1}] -- ${comment}`)
    .join('\n');
}

/**
 * Converts a script's reply to an integer. Some proxies return numbers as strings.
 *
 * @throws {StoreFailure} if the reply is not an integer, or comes from a quarantined server of a quorum.
 */
export function toInteger(reply: unknown): number {
  const number = typeof reply === 'string' ? Number(reply) : reply;
  if (Number.isSafeInteger(number)) return unlessQuarantined(number as number);

  const message = 'Redis answered a script with something other than an integer';
  throw new Refusal(message, { transient: false, applied: 'unknown' });
}

/** Appends the minimum fencing token, if there is one, as the last argument. Only quorum servers get one. */
export function withMinToken(args: ScriptArgs, minToken: number | undefined): ScriptArgs {
  return minToken === undefined ? args : [...args, String(minToken)];
}
