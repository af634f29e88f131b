import { kindOf, withKind } from '../../../api/errors/failure-kind.js';
import { printAddress } from '../../../util/print-address.js';
import { publicMessageOf, StoreFailure, type StoreFailureInit } from '../../engine/store/store-failure.js';
import { explainAclRefusal, isAclRefusal, isKeyDenied } from './acl-refusal.js';
import { ForbiddenKey, KeyCollision, Refusal } from './refusals.js';

/**
 * Error codes that persist until someone changes something, such as a key, a password or a permission. All other errors
 * count as transient, such as those from a proxy, or from a server that is starting, failing over or full.
 *
 * Source: https://redis.io/docs/latest/develop/reference/protocol-spec/#simple-errors and the server's own codes.
 */
const PERMANENT_CODES = new Set(['CROSSSLOT', 'NOAUTH', 'NOPERM', 'WRONGPASS', 'WRONGTYPE']);

/** Permanent errors with the generic code ERR. They come from the server, from a proxy, or from Lua. */
const PERMANENT_TEXTS = [
  /\bun(?:known|supported) (?:redis )?(?:sub)?command\b/iu,
  /\bwrong number of arg/iu,
  /\berror compiling script\b/iu,
  /\bcluster support disabled\b/iu,
  /\bnot allowed from script\b/iu,
  /\bkeys that do not hash to the same slot\b/iu,
  /\b(?:operation not permitted|invalid password)\b/iu,
  /\battempt to (?:arithmetic|call|compare|concatenate|index|perform)\b|\bbad argument\b/u,
];

/** Exported so that the CLI can replace this advice in error messages with its own `--cluster` flag. */
export const CLUSTER_ADVICE = 'connect with { cluster: [...] }';

const IS_CLUSTER_NODE = 'the server is a Cluster node, and';
const CROSS_SLOT = `${IS_CLUSTER_NODE} the keys are in different slots (CROSSSLOT); ${CLUSTER_ADVICE}`;
const MOVED = `${IS_CLUSTER_NODE} another node has the key (MOVED); ${CLUSTER_ADVICE}`;

/** The position that Redis 6.2 puts before every script error. Redis 7 only puts it before Lua's own errors. */
const SCRIPT_POSITION = /^(?:-?ERR Error running script \([^)]*\): )?(?:@?user_script: ?\d+: )*/u;

/** Some errors repeat the arguments that were sent, which may include an owner token or a password. */
const ECHOED_ARGUMENTS = /,? with args beginning with:?.*/su;

/** Matches the socket path or host name at the end of a Node error. */
const ECHOED_ADDRESS = /(?<=^(?:connect|getaddrinfo) E[A-Z_]{1,20} ).*/su;

/** The position that Redis 7 appends to a script error. Valkey 9.1 leaves out the script's hash. */
const SCRIPT_ORIGIN = / script: (?:\w+, )?on @?user_script: ?\d+\.?\s*$/u;

/**
 * Converts an ioredis error into a `StoreFailure`, the only error type that the engine handles.
 *
 * @param lua - the source of the script that failed, used to explain a missing permission.
 * @param certainUntil - see `StoreFailureInit`. Only used if the error is a reply from the server.
 */
export function toStoreFailure(error: unknown, lua = '', certainUntil?: number): StoreFailure {
  if (error instanceof StoreFailure) return error;

  const cause = withoutCommand(error);
  // The connection broke, or the client gave up on the command. Redis may have executed it, or may do so later.
  if (!isReply(cause)) return new StoreFailure(cause.message, { transient: true, applied: 'unknown', cause });

  // A script that failed may have been partly executed, so `applied` is unknown here too.
  const Failure = failureClassOf(cause.message);
  const explanation = explain(cause.message, lua);
  return new Failure(explanation ?? withoutPosition(cause.message), {
    publicMessage: explanation,
    transient: !isPermanent(cause.message),
    applied: 'unknown',
    certainUntil,
    cause,
  });
}

/**
 * Converts a write error that a script has caught and returned as text. Returns `undefined` for a permanent error, such
 * as a missing permission: the Redis user may be read-only on purpose, so there is nothing to report.
 */
export function caughtRefusal(text: string): Refusal | undefined {
  if (isPermanent(text)) return undefined;
  return new Refusal(withoutPosition(text), { transient: true, applied: 'no', publicMessage: publicMessageOf(text) });
}

/** Copies an error without the command that ioredis attaches to it, which may contain keys and passwords. */
export function withoutCommand(error: unknown): Error {
  const { name, message, code } = (Error.isError(error) ? error : new Error(String(error))) as NodeJS.ErrnoException;

  const text = message.replace(ECHOED_ARGUMENTS, '').replace(ECHOED_ADDRESS, printAddress);
  // If Node has tried several addresses and all have failed, its error has an empty message.
  const clean = new Error(message === '' ? (code ?? name) : text);
  clean.name = name;
  return withKind(kindOf(error), clean);
}

/** Whether the error is a reply of the server. Checks its name, because an app may have several copies of ioredis. */
export function isReply(error: unknown): boolean {
  return Error.isError(error) && error.name === 'ReplyError';
}

export function isNoScript(error: unknown): boolean {
  return Error.isError(error) && codeOf(error.message) === 'NOSCRIPT';
}

/**
 * Whether the server cannot act as a master now, because it is loading its data or is a replica. If the error comes
 * from a script, its code is in the middle of the text.
 */
export function isNoMaster(error: unknown): boolean {
  return isReply(error) && /\b(?:LOADING|MASTERDOWN|READONLY)\b/u.test((error as Error).message);
}

/** Whether the server denies the command to this user or cannot run it at all, so that a retry does not help. */
export function isForbidden({ message }: Pick<Error, 'message'>): boolean {
  return isAclRefusal(codeOf(message), message) || PERMANENT_TEXTS.some((text) => text.test(message));
}

/** The error for a lock whose key already holds data of another Redis type. */
export function wrongType(): StoreFailure {
  const message =
    'the key holds data of another type (WRONGTYPE), so it cannot be a lock; choose another key or keyPrefix. ' +
    'Stop all processes before you change either';
  return new KeyCollision(message, { transient: false, applied: 'no' });
}

function failureClassOf(message: string): typeof StoreFailure {
  const code = codeOf(message);
  if (code === 'WRONGTYPE') return KeyCollision;
  return isAclRefusal(code, message) && isKeyDenied(message) ? ForbiddenKey : Refusal;
}

function isPermanent(message: string): boolean {
  return PERMANENT_CODES.has(codeOf(message)) || isForbidden({ message });
}

function codeOf(message: string): string {
  return /^([A-Z]+)\b/u.exec(withoutPosition(message))?.[1] ?? '';
}

/** Removes the script name and line number from an error message. */
function withoutPosition(message: string): string {
  return message.replace(SCRIPT_POSITION, '').replace(SCRIPT_ORIGIN, '').replace(/^-/u, '').trim();
}

/** Describes a server's error in this package's own words, if it has a specific remedy. */
function explain(message: string, lua: string): string | undefined {
  const code = codeOf(message);
  if (code === 'WRONGTYPE') return wrongType().message;
  if (isAclRefusal(code, message)) return explainAclRefusal(message, lua);
  if (code === 'CROSSSLOT') return CROSS_SLOT;
  if (code === 'MOVED') return MOVED;
  return undefined;
}

// Failures without a reply

/** Both messages of a failure: `summary`, and then the cause if there is one. */
export function messagesFor(summary: string, cause: Error | undefined): { message: string; publicMessage: string } {
  if (cause === undefined) return { message: summary, publicMessage: summary };
  return { message: `${summary}: ${cause.message}`, publicMessage: `${summary}: ${publicMessageOf(cause)}` };
}

interface NotSentInit extends Partial<Pick<StoreFailureInit, 'transient' | 'certainUntil' | 'outageMs'>> {
  readonly cause?: Error | undefined;
}

/** The failure of a command that was not sent. The cause, if known, says why there is no connection. */
export function notSentFailure(
  summary: string,
  { transient = true, certainUntil, outageMs, cause }: NotSentInit = {},
): StoreFailure {
  const { message, publicMessage } = messagesFor(summary, cause);
  return new StoreFailure(message, { transient, applied: 'no', certainUntil, outageMs, publicMessage, cause });
}

/** The failure of a command that was not sent because there is no connection. */
export class ConnectionDown extends StoreFailure {
  constructor(init: Omit<NotSentInit, 'transient'>) {
    const { message, publicMessage } = messagesFor('the connection is down', init.cause);
    super(message, { ...init, transient: true, applied: 'no', publicMessage });
  }
}

/** The failure of a command that was issued after the store had closed. */
export function closedFailure(): StoreFailure {
  return notSentFailure('the lock service is closed', { transient: false });
}

/** The failure of a command that got no reply in time. */
export function commandTimeoutFailure(ms: number): StoreFailure {
  return new StoreFailure(`Redis timed out after ${ms} ms`, { transient: true, applied: 'unknown' });
}

/** The failure of a command whose connection broke. The server may have executed it. */
export function disconnectFailure(cause: Error | undefined): StoreFailure {
  const { message, publicMessage } = messagesFor('the connection broke', cause);
  return new StoreFailure(message, { transient: true, applied: 'unknown', publicMessage, cause });
}
