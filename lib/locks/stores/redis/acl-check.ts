import type { StoreFailure } from '../../engine/store/lock-store.interface.js';
import type { Connection } from '../connection/connection.js';
import { ForbiddenKey } from '../connection/refusals.js';
import type { Session } from '../connection/session.js';
import { runScript } from '../connection/script-command.js';
import { CHECK_ACL } from '../scripts/check-acl.script.js';

/** How often the ACL is rechecked. A check costs four times a lock's commands, and some providers bill per command. */
const CHECK_INTERVAL_MS = 600_000;

/**
 * Checks that the Redis user has all ACL permissions that a lock needs, because a process that cannot renew a lock must
 * not get one. The check is sent with the next lock attempt in three cases:
 *
 * - The session is new, so it may lead to another server.
 * - The server has refused a command of the session.
 * - The interval has passed. An operator may have revoked a permission that no command has needed since.
 */
export class AclCheck {
  /** The sessions that have passed the check, each with the number of commands that Redis had refused by then. */
  #verified = new WeakMap<Session, number>();
  readonly #inFlight = new Map<Connection, Promise<unknown>>();
  readonly #timer: NodeJS.Timeout;

  constructor(interval = CHECK_INTERVAL_MS) {
    this.#timer = setInterval(() => (this.#verified = new WeakMap()), interval).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /**
   * Returns undefined if the connection's session is already verified. Otherwise, returns a promise that only rejects
   * if the check fails permanently, as it does when a permission is missing.
   *
   * @param lockKeys - the keys of a lock. The check uses a key in the same slot, so that a Cluster node accepts it.
   */
  check(connection: Connection, lockKeys: readonly string[]): Promise<unknown> | undefined {
    const { session } = connection;
    if (session !== undefined && this.#verified.get(session) === session.refusals) return undefined;

    // Share a check that is in flight. It uses another lock's key, so if that key is forbidden, check this lock's key.
    const shared = this.#inFlight.get(connection)?.catch((failure: unknown) => {
      if (failure instanceof ForbiddenKey) return this.#send(connection, lockKeys);
      throw failure;
    });
    if (shared !== undefined) return shared;

    const check = this.#send(connection, lockKeys).finally(() => this.#inFlight.delete(connection));
    this.#inFlight.set(connection, check);
    return check;
  }

  #send(connection: Connection, [, fenceKey = '']: readonly string[]): Promise<unknown> {
    const call = { script: CHECK_ACL, keys: [`${fenceKey}-rights`], args: [], decode: () => undefined };
    const refusals = connection.session?.refusals ?? 0;

    // A session runs a script with EVAL the first time, and with EVALSHA from then on. Run it twice to check both.
    connection.session?.forgetScript(CHECK_ACL);
    return Promise.all([runScript(connection, call), runScript(connection, call)])
      .then(() => {
        if (connection.session !== undefined) this.#verified.set(connection.session, refusals);
      })
      .catch((failure: unknown) => {
        if (!(failure as StoreFailure).transient) throw failure;
      });
  }
}
