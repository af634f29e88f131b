import { setTimeout as pause } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { COMMAND_TIMEOUT_MS } from '../../redis-lock.constants.js';
import { Session, type CreateClient, type SessionListener } from './session.js';

/** A server that has not answered by then may be frozen, so the next one is asked too. */
const IMPATIENCE_MS = 200;

/** Shorter than the time for which callers wait for a Cluster that does not answer. One question goes on after that. */
const LIMITS = { openingTimeout: 1_500, commandTimeout: COMMAND_TIMEOUT_MS };

/** The network or the server is down. Another server may know more. */
const IS_DOWN = /\b(?:ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT)\b/u;

/**
 * Asks one server after the other, each over a connection of its own, until one answers. Rejects with the most telling
 * reason, in the words of the client.
 *
 * @param ask - asks the server with this index, also if nobody waits for it any more. Rejects with a `StoreFailure` if
 *   another one should be asked, and resolves with something truthy otherwise.
 */
export async function hedgedQuery<Answer>(
  routes: readonly CreateClient[],
  ask: (client: Redis, index: number) => Promise<Answer>,
): Promise<Answer> {
  const sessions: Session[] = [];
  const answers: Promise<Answer>[] = [];
  const goesOn = Math.floor(Math.random() * routes.length);
  try {
    for (const [index, route] of routes.entries()) {
      const answer = new Promise<Answer>((resolve, reject) => {
        const handshake = async (client: Redis): Promise<void> => resolve(await ask(client, index));
        const onSlowConnect: Required<SessionListener>['onSlowConnect'] = (_session, reason) => {
          reject(reason);
          return index === goesOn ? 'keep trying' : 'give up';
        };
        const onClose: SessionListener['onClose'] = (_session, reason = new Error('no answer')) => reject(reason);
        const listener: SessionListener = {
          timeouts: LIMITS,
          onSlowConnect,
          onOpen: (session) => session.fail(),
          onClose,
        };
        sessions.push(new Session({ route, handshake, isBackground: true }, listener));
      });
      answers.push(answer);
      const patience = pause(IMPATIENCE_MS, undefined, { ref: false });
      if (await Promise.race([Promise.any(answers), patience]).catch(() => undefined)) break;
    }
    const answer = await Promise.any(answers);
    for (const session of sessions) session.fail();
    return answer;
  } catch (error) {
    const reasons = (error as AggregateError).errors as Error[];
    throw reasons.find(({ message }) => !IS_DOWN.test(message)) ?? reasons[0] ?? new Error('no server is known');
  }
}
