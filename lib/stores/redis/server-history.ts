import type { ServerChange } from '../../engine/store/server-change.interface.js';
import { steadyNow, type Clock } from '../../engine/time/clock.js';
import type { LockScript, ScriptArgs } from '../scripts/define-script.js';
import { encodeGreet, type GraceNote, type Greeting } from '../scripts/greet.script.js';
import { FENCE_RETENTION_MS } from '../scripts/lock-format.js';
import { encodeReclaim, RECLAIM } from '../scripts/reclaim.script.js';
import { encodeRevoke, REVOKE } from '../scripts/revoke.script.js';

/**
 * If the new server may have granted locks for this long without a process seeing it, that process reclaims nothing.
 * The server may have forgotten the fencing token of a later holder. The margin is for the grace period, and a slow
 * command.
 */
const MAX_UNSEEN_MS = FENCE_RETENTION_MS - 10_000;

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

  /** @param listedAt - only on a Cluster: when the process has learned of this master, by `steadyNow()`. */
  constructor(
    private readonly clock: Clock,
    private readonly listedAt?: number,
  ) {}

  /** Whether the next session can begin a grace period. */
  get hasServer(): boolean {
    return this.#last !== undefined || this.listedAt !== undefined;
  }

  /** The arguments for `GREET`, which each new session runs before any other command. */
  get greetingArgs(): ScriptArgs {
    if (this.#last !== undefined) return this.#argsFor(this.#last);
    if (this.listedAt === undefined) return encodeGreet(undefined);

    return encodeGreet({ runId: '', silentMs: steadyNow(this.clock) - this.listedAt, hasGranted: false });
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
      revoke: (revocation) => context.send(REVOKE, revocation.key, encodeRevoke(revocation, broadcastChannel)),
      confirmReclaims,
    };
  }

  #argsFor(server: KnownServer): ScriptArgs {
    const heardAt = server.heardAt();
    const silentMs = steadyNow(this.clock) - heardAt;
    return encodeGreet({ runId: server.runId, silentMs, hasGranted: heardAt >= server.graceEndsAt });
  }
}

const NO_GRACE: GraceNote = { leftMs: 0, endsAt: 0, hasMissedServer: false, startedAt: 0, masterSince: 0 };

/** Whether a process can be sure that the new server would know of each caller that has had its locks since. */
export function mayReclaim(grace: Omit<GraceNote, 'masterSince'>, silentMs: number): boolean {
  const uptimeMs = grace.endsAt - grace.leftMs - grace.startedAt;
  return grace.leftMs > 0 && !grace.hasMissedServer && Math.min(silentMs, uptimeMs) < MAX_UNSEEN_MS;
}
