import { asStoreFailure } from '../../engine/store/deadline.js';

/** Whether one server of a quorum may grant locks. */
export type QuarantineState =
  | { readonly status: 'open' }
  /** The server has lost its data, and grants nothing for another `leftMs` milliseconds. */
  | { readonly status: 'waiting'; readonly leftMs: number }
  /** The server is new or has lost its data. It grants no locks before a process has found out which is the case. */
  | { readonly status: 'no id' }
  /** The server has not replied, or has rejected the command for another reason. */
  | { readonly status: 'unknown' };

/**
 * The `value` and `ttl` of a renewal that only tests a server. No lock has this value, so the renewal changes nothing.
 * If its key is free, a quarantined server refuses it just as it would refuse a new lock.
 */
export const TRIAL_RENEWAL = { value: 'no holder', ttl: 1 } as const;

/** Derives a server's quarantine state from the outcome of a `TRIAL_RENEWAL`. Never rejects. */
export async function quarantineStateOf(renewal: Promise<unknown>): Promise<QuarantineState> {
  try {
    await renewal;
    return { status: 'open' };
  } catch (error) {
    const { quarantine = 'unknown', quarantineLeftMs = 0 } = asStoreFailure(error);
    return quarantine === 'waiting' ? { status: quarantine, leftMs: quarantineLeftMs } : { status: quarantine };
  }
}

/**
 * Decides from the servers' states whether the quorum can grant locks. Servers missing from `states` count as unknown.
 *
 * - `open`: a majority may grant locks.
 * - `new`: a majority has replied, and no server has a node ID. `Membership` opens them all for the first lock.
 * - `closed`: servers are quarantined or about to be, and the open ones are not a majority.
 * - `unknown`: too many servers have failed, and none is known to be quarantined.
 */
export function judgeQuorum(states: readonly QuarantineState[], majority: number): QuorumVerdict {
  const count = (wanted: QuarantineState['status']): number => states.filter(({ status }) => status === wanted).length;
  if (count('open') >= majority) return 'open';

  const identified = count('open') + count('waiting');
  if (identified === 0 && count('no id') >= majority) return 'new';

  return count('waiting') + count('no id') > 0 ? 'closed' : 'unknown';
}

export type QuorumVerdict = 'open' | 'new' | 'closed' | 'unknown';
