import type { ServerChange } from '../../engine/store/server-change.interface.js';
import { steadyNow, type Clock } from '../../engine/time/clock.js';
import { GRACE_MS } from '../../redis-lock.constants.js';
import type { LockScript, ScriptArgs } from '../scripts/define-script.js';
import { encodeGreet, UNIDENTIFIED, type GraceNote, type Greeting } from '../scripts/greet.script.js';
import { FENCE_RETENTION_MS } from '../scripts/lock-format.js';
import { encodeReclaim, RECLAIM } from '../scripts/reclaim.script.js';
import { encodeRevoke, REVOKE } from '../scripts/revoke.script.js';

/**
 * If the new server may have granted locks for this long without a process seeing it, that process reclaims nothing.
 * The server may have forgotten the fencing token of a later holder. The margin is for the grace period, and a slow
 * command.
 */
const MAX_UNSEEN_MS = FENCE_RETENTION_MS - 10_000;

/** A server that a connection has used. Times are by `steadyNow()`. */
interface KnownServer {
  readonly runId: string;
  /** `-Infinity` if the process has not attended a grace period there. */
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
 * Remembers which server one connection has used, and notices when a new session may lead to a restarted or another
 * server. It opens no connection itself.
 *
 * A process that has *lost* its server keeps a grace period, unless the next server proves that it is the same one. A
 * server with a run ID can prove that, so there each new session counts as a loss. Otherwise, and before the first
 * session, only a server that the process has seen down does.
 */
export class ServerHistory {
  #last: KnownServer | undefined;
  /** When the server was last seen down, unless it has replied since. `-Infinity` if it was only replaced. */
  #downAt: number | undefined;

  /** @param listedAt - only on a Cluster: when the process has learned of this master, by `steadyNow()`. */
  constructor(
    private readonly clock: Clock,
    private readonly listedAt?: number,
  ) {}

  /** Whether the process knows of a server that may have had its locks, or those of its peers. */
  get hasServer(): boolean {
    return this.#last !== undefined || this.listedAt !== undefined;
  }

  /**
   * For how many more ms this process has to keep the grace period of its server. A server that has proved to be the
   * same one adds nothing, even if a newcomer has begun a period there.
   */
  get graceLeftMs(): number {
    return Math.max(0, (this.#last?.graceEndsAt ?? -Infinity) - steadyNow(this.clock));
  }

  /** The arguments for `GREET`, which each new session runs before any other command. */
  get greetingArgs(): ScriptArgs {
    const now = steadyNow(this.clock);
    const ago = (at: number | undefined): number | undefined => (at === undefined ? undefined : now - at);
    const last = this.#last;

    return encodeGreet({
      runId: last?.runId ?? '',
      silentMs: now - (last?.heardAt() ?? this.listedAt ?? now),
      usedMs: ago(last && usedAt(last)),
      lostMs: ago(this.#lostAt),
    });
  }

  get #lostAt(): number | undefined {
    const last = this.#last;
    if (last === undefined) return this.#downAt;
    if (last.runId !== UNIDENTIFIED) return last.heardAt();

    return this.#downAt === undefined ? undefined : Math.max(last.heardAt(), this.#downAt);
  }

  /** Records that a dial has failed, at this time by `steadyNow()`. */
  noteDown(at = steadyNow(this.clock)): void {
    this.#downAt = at;
  }

  /** Records that the last session has replied again, which proves that its server is the same one. */
  noteUp(): void {
    this.#downAt = undefined;
  }

  /**
   * Returns the history for the connection to a Cluster master that has replaced this one.
   *
   * @param seenAt - when this one was last known as a master, in case the process has never connected to it.
   */
  successor(seenAt: number): ServerHistory {
    const history = new ServerHistory(this.clock);
    history.#last = this.#last ?? { runId: UNIDENTIFIED, graceEndsAt: Infinity, heardAt: () => seenAt };
    history.noteDown(this.#downAt ?? -Infinity);
    return history;
  }

  /**
   * Records the server of a session that has opened. Returns the change, if that may not be the last session's server.
   *
   * @param greeting - `undefined` if the server refuses the script.
   */
  record(greeting: Greeting | undefined, heardAt: () => number, context: ChangeContext): ServerChange | undefined {
    const former = this.#last;
    const wasLost = this.#lostAt !== undefined;
    this.#downAt = undefined;
    if (greeting === undefined) {
      this.#last = undefined;
      return undefined;
    }

    // Without a run ID, a running grace period shows that another process has seen what this one has missed.
    const { runId, grace = NO_GRACE } = greeting;
    const hasDoubt = runId === UNIDENTIFIED && (wasLost || grace.leftMs > 0);
    const isSame = former?.runId === runId && !hasDoubt;
    const graceEndsAt = grace.leftMs > 0 ? steadyNow(this.clock) + grace.leftMs : -Infinity;
    // A server keeps its run ID while another one is the master for a time, and may lack the locks of that time.
    const isUnaffected = isSame && !grace.hasMissedServer;
    this.#last = { runId, graceEndsAt: isUnaffected ? former.graceEndsAt : graceEndsAt, heardAt };

    return former === undefined || isSame ? undefined : this.#changeFrom(former, runId, grace, context);
  }

  #changeFrom(former: KnownServer, runId: string, grace: GraceNote, context: ChangeContext): ServerChange {
    const { broadcastChannel } = context;
    const confirmReclaims = async (key: string): Promise<boolean> => {
      const silentMs = steadyNow(this.clock) - former.heardAt();
      const greeting = await context.greet(key, encodeGreet({ runId: former.runId, silentMs }));
      return greeting?.grace?.hasMissedServer === false;
    };

    return {
      isCertain: runId !== UNIDENTIFIED,
      graceMs: grace.leftMs,
      mayReclaim: mayReclaim(grace, steadyNow(this.clock) - former.heardAt()),
      concerns: (key) => context.concerns(key),
      reclaim: (request) => context.send(RECLAIM, request.key, encodeReclaim(request, grace, broadcastChannel)),
      revoke: (revocation) => context.send(REVOKE, revocation.key, encodeRevoke(revocation, broadcastChannel)),
      confirmReclaims,
    };
  }
}

/**
 * A time at which the server was in use, or `undefined` if it has granted this process nothing. A holder that last
 * heard from another server before that time has missed this one.
 *
 * Without run IDs, such a holder might merely have been idle on this very server. But then it has attended the
 * server's grace period, so the beginning of that period is the latest time that proves something.
 */
function usedAt({ runId, graceEndsAt, heardAt }: KnownServer): number | undefined {
  if (heardAt() < graceEndsAt) return undefined;
  if (runId !== UNIDENTIFIED) return heardAt();

  return graceEndsAt === -Infinity ? undefined : graceEndsAt - GRACE_MS;
}

const NO_GRACE: GraceNote = { leftMs: 0, endsAt: 0, hasMissedServer: false, startedAt: 0, masterSince: 0 };

/** Whether a process can be sure that the new server would know of each caller that has had its locks since. */
export function mayReclaim(grace: Omit<GraceNote, 'masterSince'>, silentMs: number): boolean {
  const uptimeMs = grace.endsAt - grace.leftMs - grace.startedAt;
  return grace.leftMs > 0 && !grace.hasMissedServer && Math.min(silentMs, uptimeMs) < MAX_UNSEEN_MS;
}
