/*
 * Some frameworks send an error's message to clients, so our messages must not contain a server address. Node, ioredis,
 * Redis and proxies put addresses into their errors in many forms. So our messages never quote those errors, and use a
 * fixed phrase from the table below instead. Operators still get the original text: see full-message.ts.
 */
import { CERTIFICATE_FAILURES, remedyFor, SERVERNAME_ADVICE, type RemedyTable } from './remedies.js';

const byCode = (reasons: Readonly<Record<string, string>>): RemedyTable =>
  Object.entries(reasons).map(([code, reason]) => [new RegExp(`\\b${code}\\b`, 'u'), `${reason} (${code})`]);

/**
 * The first matching pattern wins. Error codes such as `ECONNREFUSED` come before plain words such as `TLS`, because a
 * word could also be part of a host name.
 */
const REASONS: RemedyTable = [
  [/closed the connection before it was ready/u, 'the server closed the connection; it may expect TLS, or be full'],
  [
    /has not answered CLIENT INFO/u,
    'your client is still connecting, or is waiting in a blocking command such as BLPOP: pass client.duplicate() instead',
  ],
  [/needs the real ioredis/u, 'ioredis is mocked: in a test, import RedisLockTestingModule instead'],
  [/DNS lookup timed out/u, 'the DNS lookup timed out (ETIMEDOUT)'],
  [/TLS handshake \(ETIMEDOUT\)/u, 'the TLS handshake timed out (ETIMEDOUT)'],
  ...byCode({
    ECONNREFUSED: 'the server refused to connect',
    ECONNRESET: 'the server reset the connection',
    EPIPE: 'the server closed the connection',
    ETIMEDOUT: 'the server did not reply in time',
    EHOSTUNREACH: 'there is no route to the server',
    ENETUNREACH: 'there is no route to the network',
    EADDRNOTAVAIL: 'no local address is available',
    EMFILE: 'this process has too many open files',
    ENOTFOUND: 'the host name is unknown',
    EAI_AGAIN: 'the DNS lookup failed',
    ENOENT: 'the socket does not exist',
    EACCES: 'this process may not connect',
    WRONGPASS: 'the user name or password is wrong',
    NOAUTH: 'the server requires a password',
    NOPERM: 'the user lacks a permission',
    DENIED: 'the server is in protected mode',
    OOM: 'the server is out of memory',
    MISCONF: 'the server cannot save to its disk',
    NOREPLICAS: 'the server has too few replicas',
    READONLY: 'the server is a read-only replica',
    MASTERDOWN: 'the server is a replica without a master',
    LOADING: 'the server is loading its data',
    BUSY: 'the server is running a slow script',
    CLUSTERDOWN: 'the Cluster is down',
    MOVED: 'another Cluster node has the key',
    ASK: 'the key is moving to another Cluster node',
    TRYAGAIN: 'the keys are moving to another Cluster node',
  }),
  [/invalid password/u, 'the password is wrong'],
  [/max number of clients/u, 'the server has reached its client limit (maxclients)'],
  [/cluster support disabled/iu, 'the server is not a Cluster node'],
  [/\bun(?:known|supported) (?:redis )?(?:sub)?command\b/iu, 'the server does not know a command'],
  [CERTIFICATE_FAILURES.wrongName, `the server's name is not among its certificate's altnames; ${SERVERNAME_ADVICE}`],
  [CERTIFICATE_FAILURES.ofClient, 'the server requires a valid TLS client certificate'],
  [CERTIFICATE_FAILURES.untrusted, "the server's TLS certificate is not trusted"],
  [/\b(?:TLS|SSL)\b/u, 'TLS failed'],
  ['sentinel', 'the Sentinels name no usable master'],
  [/timed out|\bno (?:answer|reply|connection)\b/u, 'the server did not reply in time'],
  [/Connection is closed/u, 'the connection was closed'],
];

/** Phrases that are safe to copy from the original error: only a database number or a command name varies in them. */
const SAFE_PHRASE = /\bthe server refuses database \d+|\bno permissions to run the '[a-z|]+' command/u;

/** Says why a command or a connection has failed, in words that cannot contain a server address. */
export function publicReasonFor(error: unknown): string {
  const reasons = [SAFE_PHRASE.exec(String(error))?.[0], remedyFor(error, REASONS)];
  return reasons.filter((reason) => reason !== undefined).join(': ') || "see this error's cause";
}
