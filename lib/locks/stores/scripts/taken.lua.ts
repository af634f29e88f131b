import type { TakenOutcome } from '../../engine/store/lock-store.interface.js';
import { OWNER_PATTERN, RESERVED } from './lock-format.js';
import { lua } from './lua-template.js';

/**
 * The integers that a script replies with if the lock is already held:
 *
 * - `WRONG_TYPE`: the key holds data of another type
 * - `NO_EXPIRY`: the key never expires
 * - `TAKEN - 2 * ms` (even): the lease ends in `ms` milliseconds, and the holder wakes the queue when it releases
 * - `TAKEN - 2 * ms - 1` (odd): the lease ends in `ms` milliseconds, but the holder is another program and wakes nobody
 */
export const TAKEN_REPLIES = { WRONG_TYPE: 0, NO_EXPIRY: -1, TAKEN: -2 } as const;

/**
 * Sets `takenReply` to the code from `TAKEN_REPLIES` for a lock that has a single holder.
 *
 * @reads key, stored, NO_EXPIRY, OTHER_DATA, TAKEN, WRONG_TYPE
 * @defines takenReply
 */
export const ENCODE_TAKEN = lua`
  -- The reply counts down from TAKEN, by two for each ms of the lease. It is odd if the release will wake nobody.
  local takenReply = WRONG_TYPE
  if stored ~= OTHER_DATA then
    local remaining = redis.call('PTTL', key)
    local wakesQueue = string.find(stored, '${OWNER_PATTERN}') or string.find(stored, '^${RESERVED}.*inbox:')
    takenReply = remaining < 0 and NO_EXPIRY or TAKEN - 2 * remaining - (wakesQueue and 0 or 1)
  end
`;

/**
 * Returns the "taken" reply from a script that finds the lock held by a single other holder.
 *
 * @reads key, marker, stored, NO_EXPIRY, OTHER_DATA, TAKEN, WRONG_TYPE
 * @defines takenReply
 */
export const RETURN_TAKEN = lua`
  ${ENCODE_TAKEN}
  -- A server of a quorum adds the holder's value, so that the client can tell a holder from a split vote.
  return marker and { takenReply, stored } or takenReply
`;

/** Reads one of `TAKEN_REPLIES`, other than `WRONG_TYPE`. */
export function decodeTaken(reply: number, isResent: boolean): TakenOutcome {
  if (reply === TAKEN_REPLIES.NO_EXPIRY) {
    return { status: 'taken', remaining: Infinity, holderWakesQueue: false, isResent };
  }

  const steps = TAKEN_REPLIES.TAKEN - reply;
  return { status: 'taken', remaining: Math.floor(steps / 2), holderWakesQueue: steps % 2 === 0, isResent };
}
