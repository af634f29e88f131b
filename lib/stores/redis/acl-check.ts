import type { StoreFailure } from '../../engine/store/lock-store.interface.js';
import type { Connection } from '../connection/connection.js';
import type { Session } from '../connection/session.js';
import { runScript } from '../connection/script-command.js';
import { CHECK_ACL } from '../scripts/check-acl.script.js';

/** Whether the Redis user may do all that a lock needs. A process that cannot renew a lock must not get one. */
export class AclCheck {
  /** The connections over which a server has said that. A new one may lead to another server. */
  #complete = new WeakSet<Session>();
  readonly #questions = new Map<Connection, Promise<unknown>>();

  /** Lets each server be asked again, because operators may take a right away. */
  forget(): void {
    this.#complete = new WeakSet();
  }

  /**
   * Asks a server, unless it has said that the rights are complete: then this returns `undefined`. Rejects only if a right
   * is missing.
   *
   * @param keys - those of a lock. Its node of a Cluster also has the slot of the key that is tried.
   */
  check(connection: Connection, [, fence = '']: readonly string[]): Promise<unknown> | undefined {
    if (connection.session !== undefined && this.#complete.has(connection.session)) return undefined;
    const call = { script: CHECK_ACL, keys: [`${fence}-rights`], args: [], decode: () => undefined };
    // Twice, because only the text of a script is sent at first, and only its hash from then on.
    const question =
      this.#questions.get(connection) ??
      Promise.all([runScript(connection, call), runScript(connection, call)])
        .then(() => connection.session && this.#complete.add(connection.session))
        .catch((failure: unknown) => {
          if (!(failure as StoreFailure).transient) throw failure;
        })
        .finally(() => this.#questions.delete(connection));
    this.#questions.set(connection, question);
    return question;
  }
}
