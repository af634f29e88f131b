import { kindOf, type FailureKind } from './failure-kind.js';
import { fullMessageOf } from './full-message.js';

/*
 * Sentences that several remedies share, without their full stop. People follow a remedy to the letter, and roll it out
 * while the old processes still run. So a remedy has to name the condition under which it is safe.
 */

const STOP_FIRST = 'stop all processes first: old and new ones would not exclude each other';

export const IF_LOCKS_MOVE = `If that moves the locks to another server, database or prefix, ${STOP_FIRST}`;

export const BEFORE_PREFIX_CHANGES =
  'If the Redis user has an ACL, first add key and channel patterns for the new prefix (docs/redis.md#permissions). ' +
  'Stop all processes before you change the prefix, because those with different prefixes do not exclude each other';

/**
 * `run.signal` would cut off a run at each deploy, because it aborts as soon as a shutdown begins. Without the name,
 * `current()` would return a nested lock, which the job's `maxHold` does not end.
 */
export const STOP_JOB_ON_LOSS = 'make the job stop when locks.current(jobName)?.signal aborts, or two runs can overlap';

export const IF_KEY_CHANGES = 'If the key is already deployed, read docs/keys.md#change-a-key first';

export const CHECK_REDELIVERY =
  'Check whether your transport redelivers it: see docs/microservices.md#when-the-lock-is-refused';

export const IF_FROM_CLIENT =
  'If a client has sent the value, validate it with a pipe, such as ParseIntPipe for a number';

export const IF_FIELD_RESOLVER =
  "The key of a GraphQL field can only use the query if GraphQLModule has fieldResolverEnhancers: ['interceptors'], " +
  'and the resolver does not come from useFactory or useValue';

/** Follows an example of a connection that has little more than an address. */
export const KEEP_SETTINGS = 'Keep your login, database and TLS settings';

export const LOCALHOST_IS_LOCAL = 'Locks on localhost do not exclude processes on other machines';

/** The errors of a host name that has no address, or whose resolver does not reply. */
export const LOOKUP_FAILURE = /\b(?:ENOTFOUND|EAI_AGAIN|DNS lookup)\b/u;

/**
 * Patterns for TLS certificate errors. `untrusted` also matches the errors of the other two patterns, so it has to come
 * after them in a `RemedyTable`.
 */
export const CERTIFICATE_FAILURES = {
  wrongName: /altnames/u,
  ofClient: /certificate required|bad certificate|unknown ca/iu,
  untrusted: /certificate/iu,
} as const;

/** For a certificate that lacks the server's name. The CLI replaces this advice with its `--sni` flag. */
export const SERVERNAME_ADVICE =
  "connect to the host name in the server's certificate, or set that name as servername in tls " +
  '(for a Cluster in options.redisOptions.tls, and for the Sentinels themselves in sentinelTLS)';

export const IF_PRIVATE_CA = "If the server's certificate comes from a private CA, pass that CA";

export const AVOID_EVICTION =
  'Set maxmemory-policy noeviction, unless this Redis is also a cache, which would then refuse writes once it is full. ' +
  `In that case, use a separate Redis for the locks, and ${STOP_FIRST}`;

/** Remedies by failure kind, or by a pattern for the errors of Redis, Node and ioredis. The first match counts. */
export type RemedyTable = readonly (readonly [FailureKind | RegExp, string])[];

/** Why a server that replies may refuse each lock, and what an operator can do about it. */
const REFUSALS: RemedyTable = [
  [
    /\bOOM\b/u,
    'Free some memory on the server, or raise maxmemory. ' +
      'Do not flush it or let it evict keys: that deletes held locks.',
  ],
  [
    /\bNOREPLICAS\b/u,
    'Bring the replicas back, or lower min-replicas-to-write. With a lower value, a failover can lose more locks.',
  ],
  ['replicas', 'Bring the replicas back, or lower minReplicas. With a lower value, a failover can lose more locks.'],
  [/\bMISCONF\b/u, 'Repair the disk on the server, which refuses writes while it cannot save.'],
  [
    /\bREADONLY\b/u,
    'Unless a failover is under way, point the address or the Sentinels at the master (the primary endpoint).',
  ],
  [/\bCLUSTERDOWN\b/u, 'Repair the Cluster, so that each slot has a master.'],
];

/** The remedy for an error of a server, as whole sentences. Undefined if the error has none, or names its own. */
export function remedyFor(error: unknown, table = REFUSALS): string | undefined {
  const kind = kindOf(error);
  const text = Error.isError(error) ? fullMessageOf(error) : String(error);
  return table.find(([cause]) => (typeof cause === 'string' ? cause === kind : cause.test(text)))?.[1];
}
