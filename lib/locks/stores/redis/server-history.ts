import { GRACE_MS } from '../../../api/constants.js';
import { steadyNow, type Clock } from '../../../util/time/clock.js';
import type { ServerChange } from '../../engine/store/server-change.interface.js';
import type { LockScript, ScriptArgs } from '../scripts/define-script.js';
import { encodeGreet, UNIDENTIFIED, type GraceNote, type Greeting } from '../scripts/greet.script.js';
import { FENCE_RETENTION_MS } from '../scripts/lock-format.js';
import { encodeReclaim, RECLAIM } from '../scripts/reclaim.script.js';
import { encodeRevoke, REVOKE } from '../scripts/revoke.script.js';

/**
 * A process restores none of its leases if the new server may have been granting locks for this long before the process
 * reached it. By then, the server may have forgotten the fencing token that would reveal a later holder. The margin of
 * 10 s covers the new server's grace period and a slow command.
 */
const MAX_UNSEEN_MS = FENCE_RETENTION_MS - 10_000;

/** A server that a connection has used. Times are by `steadyNow()`. */
interface KnownServer {
  readonly runId: string;
  /** `-Infinity` if the process has not seen a grace period after a restart or a failover there. */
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
 * After *losing* its server, a process observes a *grace period*, unless the next server proves to be the same one. In
 * that period, no new caller gets a lock, and holders restore (*reclaim*) their leases. What counts as a loss depends
 * on the server:
 *
 * - If it has a run ID, each new session does, because the run ID can prove that nothing has changed.
 * - If it has none, or before the first session, the process must have seen the server down.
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
   * The remaining ms of the grace period that this process has to observe. Reconnecting to a server that proves to be
   * the same one adds no time, even if a newly started process has begun a grace period there.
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

    // Without a run ID, the server may have changed in two cases: this process has seen it down, or another process
    // has. A running grace period shows the latter.
    const { runId, grace = NO_GRACE } = greeting;
    const hasDoubt = runId === UNIDENTIFIED && (wasLost || grace.leftMs > 0);
    const isSame = former?.runId === runId && !hasDoubt;
    const graceEndsAt = grace.leftMs > 0 ? steadyNow(this.clock) + grace.leftMs : -Infinity;
    // The same run ID is not enough to skip the grace period. After a failover and back, the server still has its run
    // ID, but may lack the locks that the other master granted in between.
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
 * Returns a time at which this server was in use, or `undefined` if it has granted this process nothing. `GREET` passes
 * that time on to other processes. A holder that last heard from a different server before that time has missed this
 * one, and must not reclaim its locks.
 *
 * Without run IDs, servers cannot be told apart, so that holder might just have been idle on this same server. But it
 * would then have connected during this server's grace period. So the start of that period is returned: only silence
 * since before then proves that a holder has missed the server.
 */
function usedAt({ runId, graceEndsAt, heardAt }: KnownServer): number | undefined {
  if (heardAt() < graceEndsAt) return undefined;
  if (runId !== UNIDENTIFIED) return heardAt();

  return graceEndsAt === -Infinity ? undefined : graceEndsAt - GRACE_MS;
}

const NO_GRACE: GraceNote = { leftMs: 0, endsAt: 0, hasMissedServer: false, startedAt: 0, masterSince: 0 };

/**
 * Whether a process may reclaim its leases. That is only safe if the new server would know of any caller that has
 * acquired those locks in the meantime.
 */
export function mayReclaim(grace: Omit<GraceNote, 'masterSince'>, silentMs: number): boolean {
  const uptimeMs = grace.endsAt - grace.leftMs - grace.startedAt;
  return grace.leftMs > 0 && !grace.hasMissedServer && Math.min(silentMs, uptimeMs) < MAX_UNSEEN_MS;
}
