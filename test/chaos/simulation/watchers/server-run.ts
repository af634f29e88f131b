import type { SimulatedProcess } from '../process/simulated-process.js';
import type { Lease } from './ledger.js';

/** The grace period that the manual promises. It is not imported, so that a shorter one in `lib` fails a check. */
export const GRACE_PERIOD_MS = 2_000;

/** What happened on a server from one restart or failover until the next. Times are on the simulation's clock. */
export class ServerRun {
  /** `Infinity` until a process arrives that has used a former server. */
  graceEndsAt = Infinity;
  /** Whether a process that never knew a former server has connected before the grace period, and so ignores it. */
  hasStranger = false;
  /** How many connections each process has opened. */
  readonly greetings = new Map<SimulatedProcess, number>();
  /** The leases whose reclaims have succeeded. */
  readonly reclaimed = new Set<Lease>();
  /** Those of them that were missing. */
  readonly restored = new Set<Lease>();
  /** The leases that were put back although the key had a token from after their end. */
  readonly overtaken: Lease[] = [];

  constructor(
    readonly origin: 'restart' | 'promotion',
    readonly since: number,
  ) {}

  onGreeting(process: SimulatedProcess, knowsFormer: boolean, at: number): void {
    this.greetings.set(process, (this.greetings.get(process) ?? 0) + 1);
    if (this.graceEndsAt < Infinity) return;

    if (knowsFormer) this.graceEndsAt = at + GRACE_PERIOD_MS;
    else this.hasStranger = true;
  }
}
