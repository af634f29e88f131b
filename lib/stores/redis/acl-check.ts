import type { StoreFailure } from '../../engine/store/lock-store.interface.js';
import type { Connection } from '../connection/connection.js';
import type { Session } from '../connection/session.js';
import { runScript } from '../connection/script-command.js';
import { CHECK_ACL } from '../scripts/check-acl.script.js';

/**
 * Checks that the Redis user has all ACL permissions that a lock needs, because a process that cannot renew a lock must
 * not get one. The check runs once for each session, since a new session may lead to another server.
 */
export class AclCheck {
  #verified = new WeakSet<Session>();
  readonly #inFlight = new Map<Connection, Promise<unknown>>();

  /** Makes each session be checked again, because operators may revoke a permission. */
  forget(): void {
    this.#verified = new WeakSet();
  }

  /**
   * Returns undefined if the connection's session is already verified. Otherwise, returns a promise that only rejects
   * if the check fails permanently, as it does when a permission is missing.
   *
   * @param lockKeys - the keys of a lock. The check uses a key in the same slot, so that a Cluster node accepts it.
   */
  check(connection: Connection, lockKeys: readonly string[]): Promise<unknown> | undefined {
    const { session } = connection;
    if (session !== undefined && this.#verified.has(session)) return undefined;

    const check = this.#inFlight.get(connection) ?? this.#send(connection, lockKeys);
    this.#inFlight.set(connection, check);
    return check;
  }

  #send(connection: Connection, [, fenceKey = '']: readonly string[]): Promise<unknown> {
    const call = { script: CHECK_ACL, keys: [`${fenceKey}-rights`], args: [], decode: () => undefined };

    // A session runs a script with EVAL the first time, and with EVALSHA from then on. Two calls check both.
    return Promise.all([runScript(connection, call), runScript(connection, call)])
      .then(() => {
        if (connection.session !== undefined) this.#verified.add(connection.session);
      })
      .catch((failure: unknown) => {
        if (!(failure as StoreFailure).transient) throw failure;
      })
      .finally(() => this.#inFlight.delete(connection));
  }
}
