import { GRACE_MS } from '../../../api/constants.js';
import { defineScript, type ScriptArgs } from './define-script.js';
import { CLOCK_MS, READ_CLOCK } from './fencing.lua.js';
import { lua, luaConstants, luaString } from './lua-template.js';
import { READ_SERVER_INFO } from './server-info.lua.js';

/**
 * A server remembers the grace period after its restart or failover for this long, so that a late process does not
 * begin another.
 */
const MEMORY_MS = 300_000;

/**
 * How long after its start a server counts as just restarted. By then, every holder that could still restore a lease
 * there has reconnected.
 */
const RECENT_START_MS = 10_000;

/** Stands in for the run ID of a server that does not report one. Two such servers may or may not be the same. */
export const UNIDENTIFIED = '?';

/** What a process knows about the server that it has used before. All times are in ms before the present. */
export interface FormerServer {
  /** Empty if the process has never connected. */
  readonly runId: string;
  /**
   * When the process sent the last command to which that server replied. If it has never connected: since when the
   * address has been that of a Cluster's master, or 0.
   */
  readonly silentMs: number;
  /** A time at which that server was in use, if it may have granted locks to the process. */
  readonly usedMs?: number | undefined;
  /** When the process lost that server. Only then does the script begin a grace period. */
  readonly lostMs?: number | undefined;
}

/** The grace period of a server. Its points in time are in ms since 1970, by the server's clock. */
export interface GraceNote {
  readonly leftMs: number;
  readonly endsAt: number;
  /**
   * True if the caller has missed a server: since it last heard from its own, another process has got locks from a
   * different one.
   */
  readonly hasMissedServer: boolean;
  /** The beginning of the second in which the server's process started, or 0 if that is unknown. */
  readonly startedAt: number;
  /** Since this time, all fencing tokens on the server are known to be its own. */
  readonly masterSince: number;
}

export interface Greeting {
  readonly runId: string;
  /** Undefined if the server has had no grace period lately. */
  readonly grace: GraceNote | undefined;
}

/**
 * Identifies the server, and begins a grace period there if the calling process has lost its previous server. In a
 * grace period, no new caller gets a lock, and holders restore (reclaim) their leases. No period begins if this is
 * provably the same server, or if one has already begun since that loss. The proof is the `run_id` of `INFO`, which
 * differs after a restart and on another server. A key could not prove it, because snapshots and replicas would have
 * that key too.
 *
 * The note of a grace period is `<run ID> <master since> <end, or 0> <latest run ID> <time>`. The last two name the
 * latest server that is known to have granted locks before that period, and a time at which it was in use.
 *
 * Needs Redis 6.2. O(1).
 */
export const GREET = defineScript('greet', {
  skipsMasterCheck: true,
  lua: lua`
    -- Returns the run ID of the server, and its grace period.

    local grace = KEYS[1] -- the note of the grace period
    local formerId = ARGV[1] -- the run ID of the server that the caller has used before, or ''
    local silentMs = tonumber(ARGV[2]) -- how long ago the caller last heard from that server
    local usedMs = tonumber(ARGV[3]) -- how long ago that server was in use, or '' if it has granted the caller nothing
    local lostMs = tonumber(ARGV[4]) -- how long ago the caller lost its server, or ''
    ${luaConstants({ GRACE_MS, MEMORY_MS, RECENT_START_MS })}

    ${READ_SERVER_INFO}

    if not isIdentified then
      ${READ_CLOCK}
      runId, now = ${luaString(UNIDENTIFIED)}, ${CLOCK_MS}
    end
    -- second_repl_offset is -1 unless the server was promoted from a replica. The server does not report when that
    -- happened.
    local wasReplica = isIdentified and infoField(redis.pcall('INFO', 'replication'), 'second_repl_offset') ~= '-1'

    -- 1. Read the note, unless it is known to be that of another server.
    local note = redis.call('GET', grace) or ''
    local notedId, masterSince, endsAt, latestId, latestAt = string.match(note, '^(%S+) (%d+) (%d+) (%S+) (%d+)$')
    local hasNote = notedId and (notedId == runId or not isIdentified)
    if not hasNote then
      notedId, endsAt, latestId, latestAt = runId, 0, '-', 0
      masterSince = (wasReplica or not isIdentified) and now or startedAt + 1000
    end
    masterSince, endsAt, latestAt = tonumber(masterSince), tonumber(endsAt), tonumber(latestAt)

    -- 2. Find out whether the server may have changed. The caller may only know this master from the Cluster's slot
    --    map, without ever having connected. It then counts as changed if it has just started, after the caller listed
    --    it.
    local heardAt = now - silentMs
    local lostAt = lostMs and now - lostMs
    local hasJustStarted = silentMs > 0 and heardAt < startedAt and now - startedAt < RECENT_START_MS
    if formerId == '' and hasJustStarted then lostAt = lostAt or heardAt end
    local hasChanged = lostAt and not (isIdentified and formerId == runId)

    local function noteUse(id, at)
      if at >= latestAt then latestId, latestAt = id, at end
    end

    -- 3. Begin a grace period, unless one has begun since the caller lost its server. If this server had an earlier
    --    period, it has granted locks since. A holder that was away has missed those. So note that the server was in
    --    use, except while the holders from that earlier period may still be confirming their reclaims.
    local beganAt = endsAt - GRACE_MS
    if hasChanged and lostAt > beganAt then
      if endsAt > 0 and now > endsAt + GRACE_MS then noteUse(runId, beganAt) end
      if endsAt > 0 then masterSince = math.max(masterSince, lostAt) end
      endsAt = now + GRACE_MS
    end
    if hasChanged and usedMs then noteUse(formerId, now - usedMs) end

    -- 4. Store the note. A promoted replica gets one even if nothing has changed for the caller, so that masterSince is
    --    recorded before this caller gets a lock there.
    if hasChanged or (wasReplica and not hasNote and formerId == '') then
      note = string.format('%s %.0f %.0f %s %.0f', notedId, masterSince, endsAt, latestId, latestAt)
      redis.call('DEL', grace) -- a server with full memory refuses a script that begins with SET
      redis.call('SET', grace, note, 'PX', MEMORY_MS)
    end
    if endsAt == 0 then return { runId } end

    local leftMs = math.max(0, math.min(endsAt - now, GRACE_MS))
    local hasMissedServer = heardAt < latestAt and (latestId ~= formerId or formerId == ${luaString(UNIDENTIFIED)})
    return { runId, leftMs, endsAt, hasMissedServer and 1 or 0, startedAt, masterSince }
  `,
});

export function encodeGreet({ runId, silentMs, usedMs, lostMs }: FormerServer): ScriptArgs {
  return [runId, ...[silentMs, usedMs, lostMs].map((ms) => (ms === undefined ? '' : String(Math.ceil(ms))))];
}

/** Returns `undefined` if the reply is not that of the script. */
export function decodeGreet(reply: unknown): Greeting | undefined {
  const [runId, ...numbers] = Array.isArray(reply) ? (reply as readonly unknown[]) : [];
  if (typeof runId !== 'string') return undefined;
  if (numbers.length === 0) return { runId, grace: undefined };

  const [leftMs = 0, endsAt = 0, hasMissedServer, startedAt = 0, masterSince = 0] = numbers.map(Number);
  return {
    runId,
    grace: { leftMs, endsAt, hasMissedServer: hasMissedServer === 1, startedAt, masterSince },
  };
}
