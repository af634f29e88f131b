import { FENCE_LEAD_US, FENCE_RETENTION_MS } from './lock-format.js';
import { lua } from './lua-template.js';

/**
 * Lua to run after `TIME` was refused. It fails the script if the fallback, `PEXPIRETIME`, is refused too. It fails
 * with the `TIME` error, because that is the command that operators should allow.
 */
export const REQUIRE_EXPIRY_CLOCK = lua`
  if type(redis.pcall('PEXPIRETIME', KEYS[1])) == 'table' then
    redis.call('TIME')
  end
`;

/**
 * Reads the server's time into `clock`, as `TIME` returns it: seconds and microseconds.
 *
 * Some managed servers refuse `TIME` in scripts. There, the time is a key's expiry time minus its remaining TTL, in
 * whole milliseconds. That needs Redis 7, and one of `KEYS` that expires or is missing.
 *
 * `PTTL` measures from the present in Redis 7.0, and from the script's start in 7.2 and later. It is never below 0, but
 * a key that existed at the start cannot have expired earlier. So the computed time is always within the script's run.
 *
 * Source: `ttlGenericCommand()` and `keyIsExpired()` in https://github.com/redis/redis
 *
 * @param createSpare Lua that creates the missing key `spare`, with an expiry.
 * @defines clock
 */
function readClock(createSpare: string): string {
  return lua`
    local clock = redis.pcall('TIME')
    if clock.err then
      -- Without TIME, the time is the expiry of a key minus what is left of it.
      ${REQUIRE_EXPIRY_CLOCK}

      local ms, spare
      for _, name in ipairs(KEYS) do
        local left = redis.call('PTTL', name)
        if left == -2 then spare = name end
        if left >= 0 then
          ms = redis.call('PEXPIRETIME', name) - left
          break
        end
      end

      -- If no key expires, a missing one is created for a moment.
      if not ms then
        if not spare then redis.call('TIME') end
        ${createSpare}
        ms = redis.call('PEXPIRETIME', spare) - redis.call('PTTL', spare)
        redis.call('DEL', spare)
      end
      clock = { string.format('%.0f', math.floor(ms / 1000)), string.format('%.0f', ms % 1000 * 1000) }
    end
  `;
}

/** @reads spare */
const CREATE_SPARE = lua`redis.call('SET', spare, '', 'PX', '1000')`;

/**
 * Reads the time into `clock`, even if the server's memory is full. The server may then accept all the script's writes.
 *
 * @defines clock
 */
export const READ_CLOCK = readClock(lua`
  redis.call('DEL', spare) -- a server with full memory refuses a script that begins with SET
  ${CREATE_SPARE}
`);

/**
 * Reads the time into `clock` without bypassing the memory limit, so a full server still refuses a new lock afterwards.
 *
 * @defines clock
 */
export const READ_CLOCK_UNLESS_FULL = readClock(CREATE_SPARE);

/**
 * An expression for `clock` in microseconds.
 *
 * @reads clock
 */
export const CLOCK_US = lua`clock[1] * 1000000 + clock[2]`;

/**
 * An expression for `clock` in whole milliseconds.
 *
 * @reads clock
 */
export const CLOCK_MS = lua`clock[1] * 1000 + math.floor(clock[2] / 1000)`;

/**
 * Returns a Lua expression for the TTL of the last fencing token. The token is kept at least as long as the lease, so
 * that operators can see the token and the time of acquisition. Each script that moves a lease's end sets this TTL too.
 *
 * @param leaseMs The length of the lease: the name of a Lua variable, or a constant.
 */
export function fenceTtlFor(leaseMs: string | number): string {
  if (typeof leaseMs === 'number') return `'${Math.max(leaseMs, FENCE_RETENTION_MS)}'`;

  return lua`tonumber(${leaseMs}) > ${FENCE_RETENTION_MS} and ${leaseMs} or '${FENCE_RETENTION_MS}'`;
}

/**
 * Runs before a lock is deleted, and cuts the expiry of its fencing token key to `FENCE_RETENTION_MS`. After a long
 * lease, that key would otherwise stay far too long.
 *
 * @reads fence
 */
export const SHORTEN_FENCE = lua`
  if redis.call('PTTL', fence) > ${FENCE_RETENTION_MS} then
    redis.call('PEXPIRE', fence, '${FENCE_RETENTION_MS}')
  end
`;

interface TokenSource {
  /** The Lua variable with the number of tokens. */
  readonly count: string;
  /** The length of the lease, as for `fenceTtlFor()`. */
  readonly leaseMs: string | number;
  /** Whether the Lua variable `minToken` applies, which only quorum servers get. */
  readonly hasMinToken: boolean;
}

/**
 * Issues a range of fencing tokens, and leaves the first in `token`. That is the greatest of three numbers: the
 * server's time in microseconds, the last token of the key + 1, and `minToken`. Stored text that is not a token is
 * overwritten.
 *
 * @reads fence, clock, minToken
 * @defines fenceTtl, previous, token
 */
export function issueTokens({ count, leaseMs, hasMinToken }: TokenSource): string {
  const startAtClock = lua`local token = ${CLOCK_US}`;
  const startAtMinToken = lua`
    ${startAtClock}
    if minToken then token = math.max(token, tonumber(minToken)) end
  `;

  return lua`
    -- Fencing tokens start at the time in microseconds. One SET stores the last token and reads the previous one.
    ${hasMinToken ? startAtMinToken : startAtClock}
    local fenceTtl = ${fenceTtlFor(leaseMs)}
    local previous = tonumber(redis.call('SET', fence, token + ${count} - 1, 'PX', fenceTtl, 'GET') or 0)
    -- Rarely, the previous token is ahead of the clock. If it leads by a day or more, another program has written it.
    if previous and previous >= token and previous - token < ${FENCE_LEAD_US} then
      token = previous + 1
      redis.call('SET', fence, token + ${count} - 1, 'PX', fenceTtl)
    end
  `;
}

/**
 * Wraps `issueTokens()` in a Lua function, for the code after a script's fast paths.
 *
 * @reads fence, clock
 * @defines issueTokens
 */
export const ISSUE_TOKENS = lua`
  -- Issues this many fencing tokens, and returns the first.
  local function issueTokens(count, leaseMs, minToken)
    ${issueTokens({ count: 'count', leaseMs: 'leaseMs', hasMinToken: true })}
    return token
  end
`;
