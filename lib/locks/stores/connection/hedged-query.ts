import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { COMMAND_TIMEOUT_MS } from '../../../api/constants.js';
import { Session, type CreateClient, type SessionListener } from './session.js';

/** If a server has not replied within this time, it may be frozen, so the next server is queried too. */
const HEDGE_DELAY_MS = 200;

/** The opening timeout is short, so that a query fails before callers give up on an unresponsive Cluster. */
const TIMEOUTS = { openingTimeout: 1_500, commandTimeout: COMMAND_TIMEOUT_MS };

/** Errors that only say that a server is unreachable. They are the least informative, so others are preferred. */
const UNREACHABLE = /\b(?:ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT)\b/u;

/**
 * A hedged request: queries one server after another, each in a session of its own, and resolves with the first result.
 * The next server is queried when all earlier ones have failed, or after a short delay. If all fail, this rejects with
 * the most informative error.
 *
 * One randomly chosen server may keep connecting after its timeout. So if all servers are slow, `query` still runs,
 * even though this function has rejected by then.
 *
 * @param query - runs on the server with the given index. A truthy result stops the hedging. It rejects with a
 *   `StoreFailure` if another server should be tried.
 */
export async function hedgedQuery<Result>(
  servers: readonly CreateClient[],
  query: (client: Redis, index: number) => Promise<Result>,
): Promise<Result> {
  const sessions: Session[] = [];
  const results: Promise<Result>[] = [];
  const indexThatKeepsTrying = Math.floor(Math.random() * servers.length);

  const queryServer = (createClient: CreateClient, index: number): Promise<Result> =>
    new Promise((resolve, reject) => {
      // The query runs as the session's handshake, so the session can be closed as soon as it opens.
      const handshake = async (client: Redis): Promise<void> => resolve(await query(client, index));
      const listener: SessionListener = {
        timeouts: TIMEOUTS,
        onSlowConnect: (_session, error) => {
          reject(error);
          return index === indexThatKeepsTrying ? 'keep trying' : 'give up';
        },
        onOpen: (session) => session.fail(),
        onClose: (_session, error = new Error('no answer')) => reject(error),
      };
      sessions.push(new Session({ createClient, handshake, isBackground: true }, listener));
    });

  try {
    for (const [index, createClient] of servers.entries()) {
      results.push(queryServer(createClient, index));
      const hedgeDelay = sleep(HEDGE_DELAY_MS, undefined, { ref: false });
      const earlyResult = await Promise.race([Promise.any(results), hedgeDelay]).catch(() => undefined);
      if (earlyResult) break;
    }

    const result = await Promise.any(results);
    for (const session of sessions) session.fail();
    return result;
  } catch (error) {
    throw mostInformative((error as AggregateError).errors as Error[]) ?? new Error('no server is known');
  }
}

/** Returns the first error that says more than "unreachable", or else the first error. */
export function mostInformative(errors: readonly Error[]): Error | undefined {
  return errors.find(({ message }) => !UNREACHABLE.test(message)) ?? errors[0];
}
