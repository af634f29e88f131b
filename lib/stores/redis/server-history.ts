import type { ServerChange } from '../../engine/store/server-change.interface.js';
import { steadyNow, type Clock } from '../../engine/time/clock.js';
import type { LockScript, ScriptArgs } from '../scripts/define-script.js';
import { encodeGreet, type GraceNote, type Greeting } from '../scripts/greet.script.js';
import { FENCE_RETENTION_MS } from '../scripts/lock-format.js';
import { encodeReclaim, RECLAIM } from '../scripts/reclaim.script.js';
import { encodeRevoke, REVOKE } from '../scripts/revoke.script.js';

/**
 * A process that has not heard from its server for this long reclaims nothing, because the new server may have
 * forgotten the fencing token of a later holder. The margin is for the grace period, and for a slow command.
 */
const MAX_SILENCE_MS = FENCE_RETENTION_MS - 10_000;

/** The run ID of a master that a process has never reached. It equals no real one. */
const UNKNOWN = '?';

/** A server that a connection has used. Times are by `steadyNow()`. */
interface KnownServer {
  readonly runId: string;
  readonly graceEndsAt: number;
  /** When the last command to which the server has replied was sent. */
  readonly heardAt: () => number;
}

/** What a `ServerChange` needs from its store. */
export interface ChangeContext extends Pick<ServerChange, 'concerns'> {
  readonly broadcastChannel: string;
  send<T>(script: LockScript<T>, key: string, args: ScriptArgs): Promise<T>;
  /** Runs `GREET` on the server of this key. */
  greet(key: string, args: ScriptArgs): Promise<Greeting | undefined>;
}

/**
 * Remembers which server one connection has used, and notices when a new session leads to a restarted or another
 * server. A session that leads to the same running server changes nothing. It opens no connection itself.
 */
export class ServerHistory {
  #last: KnownServer | undefined;

  constructor(private readonly clock: Clock) {}

  /** Whether the next session can lead to a change. */
  get hasServer(): boolean {
    return this.#last !== undefined;
  }

  /** The arguments for `GREET`, which each new session runs before any other command. */
  get greetingArgs(): ScriptArgs {
    return this.#argsFor(this.#last);
  }

  /**
   * Returns the history for the connection to a Cluster master that has replaced this one.
   *
   * @param seenAt - when this one was last known as a master, in case the process has never connected to it.
   */
  successor(seenAt: number): ServerHistory {
    const history = new ServerHistory(this.clock);
    history.#last = this.#last ?? { runId: UNKNOWN, graceEndsAt: Infinity, heardAt: () => seenAt };
    return history;
  }

  /**
   * Records the server of a session that has opened. Returns the change, if that is not the last session's server.
   *
   * @param greeting - `undefined` if the server does not report its run ID.
   */
  record(greeting: Greeting | undefined, heardAt: () => number, context: ChangeContext): ServerChange | undefined {
    const former = this.#last;
    if (greeting === undefined) {
      this.#last = undefined;
      return undefined;
    }

    const { runId, grace } = greeting;
    const isSame = former?.runId === runId;
    const graceEndsAt = isSame ? former.graceEndsAt : steadyNow(this.clock) + (grace?.leftMs ?? -Infinity);
    this.#last = { runId, graceEndsAt, heardAt };

    return former === undefined || isSame ? undefined : this.#changeFrom(former, grace ?? NO_GRACE, context);
  }

  #changeFrom(former: KnownServer, grace: GraceNote, context: ChangeContext): ServerChange {
    const { broadcastChannel } = context;
    const confirmReclaims = async (key: string): Promise<boolean> => {
      const greeting = await context.greet(key, this.#argsFor(former));
      return greeting?.grace?.hasMissedServer === false;
    };

    return {
      graceMs: grace.leftMs,
      mayReclaim: mayReclaim(grace, steadyNow(this.clock) - former.heardAt()),
      concerns: (key) => context.concerns(key),
      reclaim: (request) => context.send(RECLAIM, request.key, encodeReclaim(request, grace, broadcastChannel)),
      revoke: (key, value) => context.send(REVOKE, key, encodeRevoke(value, broadcastChannel)),
      confirmReclaims,
    };
  }

  #argsFor(server: KnownServer | undefined): ScriptArgs {
    if (server === undefined) return encodeGreet(undefined);

    const heardAt = server.heardAt();
    const silentMs = steadyNow(this.clock) - heardAt;
    return encodeGreet({ runId: server.runId, silentMs, hasGranted: heardAt >= server.graceEndsAt });
  }
}

const NO_GRACE: GraceNote = { leftMs: 0, endsAt: 0, hasMissedServer: false, startedAt: 0, wasReplica: true };

/** Whether a process can be sure that the new server would know of each caller that has had its locks since. */
export function mayReclaim(grace: Pick<GraceNote, 'leftMs' | 'hasMissedServer'>, silentMs: number): boolean {
  return grace.leftMs > 0 && !grace.hasMissedServer && silentMs < MAX_SILENCE_MS;
}
