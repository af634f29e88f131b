import { LockBackendError } from '../../../../lib/api/errors/lock-backend.error.js';
import type { LockLostError } from '../../../../lib/api/errors/lock-lost.error.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import { maxLatency } from '../world/weather.js';
import { name } from './base-watcher.js';
import type { Lease, Window } from './ledger.js';
import { GRACE_PERIOD_MS, type ServerRun } from './server-run.js';
import { TOLERANCE_MS, type Holding, type Waiting, type WatchInit } from './watched.js';

/** A process with a fast clock ends the grace period this much earlier, and one with a slow clock this much later. */
const DRIFT_MS = 20;
/** The delay before a reclaim is sent again. */
const RETRY_MS = 100;

/** What the watch knows about one run of the server. */
interface Observed {
  readonly run: ServerRun;
  /** The processes that have worked for long enough during the grace period to reclaim their leases. */
  readonly back: Set<SimulatedProcess>;
  /** Those of them that needed only one connection. A revocation is not retried on a later one. */
  readonly backAtOnce: Set<SimulatedProcess>;
  /** The processes that this run has granted a lock to. */
  readonly users: Set<SimulatedProcess>;
  /** When each lease was last blocked by an outdated value that a reclaim must not evict. */
  readonly blockedAt: Map<Lease, number>;
  hasOutlastedGrace?: boolean;
}

/**
 * Checks what a restart or a failover may do to locks. A holder that is back within the grace period keeps its lock,
 * and counts as its holder even while the server lacks the lease. Each exception is a `Window` on that lease.
 */
export class ReclaimWatch {
  #present: Observed | undefined;
  /** The earlier runs, latest first. */
  readonly #past: Observed[] = [];
  readonly #leases = new WeakMap<Holding, readonly Lease[]>();
  /** When each lock expires by its holder's count, on the simulation's clock. */
  readonly #deadlines = new WeakMap<Holding, number>();
  /** How long a process needs to send a command, retry it, and read the reply. */
  readonly #marginMs: number;

  constructor(private readonly init: WatchInit) {
    this.#marginMs = 4 * maxLatency(init.weather) + RETRY_MS + TOLERANCE_MS;
  }

  onGranted(holding: Holding): void {
    const { ledger } = this.init.server;
    const { lock, process } = holding;
    const blocks = lock.keys.map((key) => ledger.blockOf(key, lock.fencingToken) ?? ledger.lastBlockOf(key, process));
    const leases = lock.keys.flatMap((key, index) => ledger.lease(key, blocks[index]?.value ?? '') ?? []);
    this.#leases.set(holding, leases);

    const present = this.#present;
    if (present !== undefined && leases.some(({ since }) => since > present.run.since)) present.users.add(process);
  }

  leasesOf(holding: Holding): readonly Lease[] {
    return this.#leases.get(holding) ?? [];
  }

  /** Opens the windows that apply by now. Call it before any other check of a step. */
  observe(): void {
    const { server, now } = this.init;
    const { run } = server.ledger;
    if (run === undefined) return;

    if (run !== this.#present?.run) this.#onNewRun(run);
    const present = this.#present as Observed;
    if (server.isUp && now() >= run.graceEndsAt - DRIFT_MS) present.hasOutlastedGrace = true;
    for (const [process, connections] of run.greetings) {
      const workedMs = Math.min(now(), run.graceEndsAt - DRIFT_MS) - this.#workingSince(process);
      if (workedMs < this.#marginMs) continue;

      present.back.add(process);
      if (connections === 1) present.backAtOnce.add(process);
    }

    for (const lease of server.ledger.forgotten(now())) {
      if (this.#hasOutdatedRival(lease, run)) present.blockedAt.set(lease, now());
      lease.window ??= this.#windowFor(lease, present);
    }
  }

  judge(): void {
    const { holdings, now } = this.init;
    const present = this.#present;
    for (const holding of holdings) {
      const { lock, process } = holding;
      this.#deadlines.set(holding, now() + (lock.expiresAt - process.clock.epoch()) / process.rate);
      if (present === undefined || !process.isCaughtUp || lock.isReleased) continue;

      for (const lease of this.leasesOf(holding)) {
        this.#checkRestored(holding, lease, present);
        this.#checkMissedServer(holding, lease, present);
      }
    }
    if (present === undefined) return;

    this.#checkRevoked(present);
    for (const { key, value } of present.run.overtaken.splice(0))
      this.init.report('fencing', `${value} has reclaimed ${key}, which had a later token`);
  }

  /** Checks a loss before the lock's deadline. Returns `true` if a restart or a failover is to blame for that loss. */
  tryJudgeLoss(holding: Holding, { reason, message }: LockLostError): boolean {
    const { server, now, report } = this.init;
    this.observe();
    const present = this.#present;
    const leases = this.leasesOf(holding).filter(({ since }) => since <= (present?.run.since ?? -Infinity));
    if (present === undefined || leases.length === 0) return false;

    const isExcused = (lease: Lease): boolean =>
      lease.window !== undefined || now() - (present.blockedAt.get(lease) ?? -Infinity) <= this.#marginMs;
    // A lock with several keys may have got the one that was taken away only after the crash.
    const wasTakenAway = this.leasesOf(holding).some(({ key, since }) => server.ledger.takenAwayAt(key) >= since);
    if (wasTakenAway || leases.some(isExcused)) return true;

    const isEarly = now() < (this.#deadlines.get(holding) ?? 0) - TOLERANCE_MS;
    if (!isEarly || holding.lock.isReleased || reason === 'maxHold' || reason === 'shutdown') return false;

    report('no false loss', `${name(holding)} was back in time after a ${present.run.origin}, and "${message}"`);
    return true;
  }

  /** Checks that a call during a grace period gets a late answer, and not an error. */
  onRejected({ process, what, begin, keys = [] }: Waiting, error: unknown): void {
    const { server, weather, report } = this.init;
    const { run } = server.ledger;
    const beganInGrace = run !== undefined && begin < run.graceEndsAt && this.#workingSince(process) < begin;
    // A call for several keys may run out of time between two of them.
    if (error instanceof LockBackendError && beganInGrace && keys.length === 1 && weather.everyFull === undefined)
      report('no false alarm', `${process.name} ${what} in a grace period, and gets "${error.message}"`);
  }

  #onNewRun(run: ServerRun): void {
    const { server, now } = this.init;
    if (this.#present !== undefined) this.#past.unshift(this.#present);
    this.#present = { run, back: new Set(), backAtOnce: new Set(), users: new Set(), blockedAt: new Map() };

    for (const lease of server.ledger.forgotten(now())) lease.window ??= this.#windowFromPast(lease);
  }

  /** Looks at the runs since the last one that has surely confirmed the lease. */
  #windowFromPast(lease: Lease): Window | undefined {
    for (const { run, back, hasOutlastedGrace } of this.#past) {
      const isConfirmed = lease.since > run.since || (run.reclaimed.has(lease) && ownerOf(lease, back) !== undefined);
      if (isConfirmed) break;

      if (ownerOf(lease, run.greetings.keys()) !== undefined) return 'unconfirmed';
      if (hasOutlastedGrace === true || run.hasStranger) return 'missed server';
    }
    return undefined;
  }

  #windowFor(lease: Lease, { run, back, blockedAt }: Observed): Window | undefined {
    const { server, now } = this.init;
    if (run.hasStranger) return 'stranger';
    if (!server.hasInfo && ownerOf(lease, run.silentSinceDoubt) !== undefined) return 'outage of another';
    if (now() < run.graceEndsAt - DRIFT_MS) return undefined;
    if (ownerOf(lease, back) === undefined) return 'late';

    return now() - (blockedAt.get(lease) ?? -Infinity) <= this.#marginMs ? 'outdated value' : undefined;
  }

  /**
   * Whether the key has an outdated value that the server may have granted itself, as far as a script can tell. A
   * promoted replica does not report when it became the master, a restarted server only reports the second, and a
   * server without `INFO` reports nothing.
   */
  #hasOutdatedRival({ key, value }: Lease, run: ServerRun): boolean {
    const { server } = this.init;
    return server.holders(key).some((other) => {
      const rival = server.ledger.lease(key, other);
      if (other === value || rival === undefined) return false;

      return (
        rival.isRevived === true && (!server.hasInfo || run.origin === 'promotion' || server.hasTokenSinceStart(key))
      );
    });
  }

  #checkRestored(holding: Holding, lease: Lease, { run }: Observed): void {
    const { now, report } = this.init;
    const isOwed = lease.isForgotten === true && lease.window === undefined && lease.disturbedAt === undefined;
    if (isOwed && now() > run.graceEndsAt)
      report('kept', `${name(holding)} was back in time after a ${run.origin}, and has not reclaimed ${lease.key}`);
  }

  /** Checks that a holder loses a restored lock if another process has used a server that the holder never reached. */
  #checkMissedServer(holding: Holding, lease: Lease, { run, backAtOnce }: Observed): void {
    const { server, now, report } = this.init;
    const { process } = holding;
    const [former] = this.#past;
    if (former === undefined || former.run.greetings.has(process) || !run.restored.has(lease)) return;

    // Without run IDs, a process only knows that its server was a new one if it has attended the grace period there.
    const canTell = (user: SimulatedProcess): boolean =>
      run.doubters.has(user) && (server.hasInfo || former.back.has(user));
    const witness = [...former.users].find((user) => backAtOnce.has(user) && canTell(user));
    const isDue = now() > this.#workingSince(process) + GRACE_PERIOD_MS + DRIFT_MS + this.#marginMs;
    if (witness !== undefined && isDue)
      report(
        'exclusion',
        `${name(holding)} keeps ${lease.key}, although it has missed a server that ${witness.name} used`,
      );
  }

  /** Checks that a forced release, or the use of a ticket, is not undone if a process that knows of it is back. */
  #checkRevoked({ run, backAtOnce }: Observed): void {
    const { server, report } = this.init;
    for (const { lease, process, at } of server.ledger.revocations) {
      const isBack = backAtOnce.has(process) && run.doubters.has(process);
      const isRepeated = at < run.since && isBack && lease.isReused !== true;
      if (isRepeated && server.holders(lease.key).includes(lease.value))
        report(
          'exclusion',
          `${lease.key} holds ${lease.value} again, although ${process.name} knows that it has ended`,
        );
    }
  }

  #workingSince(process: SimulatedProcess): number {
    return process.isCaughtUp ? Math.max(process.lastPauseAt, this.init.healthySince(process)) : Infinity;
  }
}

function ownerOf({ value }: Lease, processes: Iterable<SimulatedProcess>): SimulatedProcess | undefined {
  return [...processes].find((process) => process.made(value));
}
