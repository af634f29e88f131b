import type { SimulatedProcess } from '../process/simulated-process.js';
import type { Lease } from './ledger.js';

/** The grace period that the manual promises. It is not imported, so that a shorter one in `lib` fails a check. */
export const GRACE_PERIOD_MS = 2_000;

/** Processes compare durations, which the latency of two commands and the drift of their clocks make inexact. */
const DOUBT_MARGIN_MS = 100;

/** A process connects. Times are on the simulation's clock. */
export interface Arrival {
  readonly process: SimulatedProcess;
  readonly at: number;
  /** Whether the process has seen its server down, or knows a run ID that it can compare. */
  readonly isDoubting: boolean;
  /** When the process sent the last command that got a reply. */
  readonly heardAt: number;
}

/** What happened on a server from one restart or failover until the next. Times are on the simulation's clock. */
export class ServerRun {
  /** `Infinity` until a doubting process arrives. */
  graceEndsAt = Infinity;
  /** Whether an unsuspecting process has connected before the grace period, and so ignores it. */
  hasStranger = false;
  /** How many connections each process has opened. */
  readonly greetings = new Map<SimulatedProcess, number>();
  /** The processes that have arrived doubting. Only they tell the server what they know of its predecessor. */
  readonly doubters = new Set<SimulatedProcess>();
  /** The processes that had not heard from the former server since another process's outage there. */
  readonly silentSinceDoubt = new Set<SimulatedProcess>();
  /** The leases whose reclaims have succeeded. */
  readonly reclaimed = new Set<Lease>();
  /** Those of them that were missing. */
  readonly restored = new Set<Lease>();
  /** The leases that were put back although the key had a token from after their end. */
  readonly overtaken: Lease[] = [];

  constructor(
    readonly origin: 'restart' | 'promotion',
    readonly since: number,
    /** When a doubting process last arrived before this run. */
    private readonly earlierDoubtAt: number,
  ) {}

  onArrival({ process, at, isDoubting, heardAt }: Arrival): void {
    this.greetings.set(process, (this.greetings.get(process) ?? 0) + 1);
    if (isDoubting) this.doubters.add(process);
    if (heardAt < this.earlierDoubtAt + DOUBT_MARGIN_MS) this.silentSinceDoubt.add(process);
    if (this.graceEndsAt < Infinity) return;

    if (isDoubting) this.graceEndsAt = at + GRACE_PERIOD_MS;
    else this.hasStranger = true;
  }
}
