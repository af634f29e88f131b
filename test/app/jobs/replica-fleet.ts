import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import type { LockJobMessage, OnOneReplicaOptions, RedisLockModuleOptions } from 'nestjs-redis-lock';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { LEAST_ACL, urlFor } from '../../support/least-acl.js';
import { HANG_TIMEOUT_MS, LONG_TIMEOUTS } from '../../support/timeouts.mjs';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { runCompiled } from '../../support/run-compiled.js';
import type { RunningProgram } from '../../support/run-program.js';

export const EVERY_SECOND = '* * * * * *';

/** A replica whose clock is this many ms ahead claims each tick before the others. */
export const HEAD_START_MS = 200;

/** The default of the module's `catchUpDelay`. */
const CATCH_UP_DELAY_MS = 2_000;

/** The default `minHold` under `@Interval()`, as a share of the period. */
const MIN_HOLD_SHARE = 0.9;

export interface JobPlan {
  readonly name: string;
  /** The pattern of `@Cron()`, or the milliseconds of `@Interval()`. */
  readonly schedule: string | number;
  readonly options?: OnOneReplicaOptions;
  /** Milliseconds that a run takes, or how it fails. Default: 0. */
  readonly work?: number | 'hangs in its first attempt' | 'kills its process';
}

export interface ReplicaPlan {
  readonly jobs: readonly JobPlan[];
  readonly module: RedisLockModuleOptions;
  /** How far the replica's clock is ahead of the true time, in ms. */
  readonly clockAhead?: number;
  /** The main file of a built package. Default: the source. */
  readonly library?: string;
}

/** What a replica prints. `began` and `finished` come from the job itself, and the outcomes are its events. */
export interface Line {
  readonly kind: 'started' | 'began' | 'finished' | 'warning' | 'error' | 'list' | LockJobMessage['outcome'];
  /** When the line was printed, by the true clock. */
  readonly at: number;
  readonly job?: string;
  readonly due?: number;
  readonly attempt?: number | undefined;
  readonly reason?: string | undefined;
  readonly text?: string;
  /** What `list()` has found. A replica calls it on SIGUSR2. */
  readonly keys?: readonly string[];
}

/** An extra job on each replica. Its outcome for each second shows that time has passed in that process. */
const PULSE: JobPlan = { name: 'pulse', schedule: EVERY_SECOND };

/** All fleets that the current test has created. */
const fleets: ProcessFleet[] = [];

/** One process of job-replica.ts. */
export class Replica {
  hasExited = false;
  readonly #lines: Line[] = [];
  #parsedUntil = 0;

  constructor(
    readonly program: RunningProgram,
    readonly plan: ReplicaPlan,
  ) {
    void program.exited.then(() => (this.hasExited = true));
  }

  lines(kind?: Line['kind'], job?: string): Line[] {
    const unparsed = this.program.output().slice(this.#parsedUntil);
    for (const text of unparsed.match(/^\{.*\}\n/gmu) ?? []) this.#lines.push(JSON.parse(text) as Line);
    this.#parsedUntil += unparsed.lastIndexOf('\n') + 1;

    return this.#lines.filter(
      (line) => (kind === undefined || line.kind === kind) && (job === undefined || line.job === job),
    );
  }

  warningsAbout(job: string): string[] {
    return this.lines('warning').flatMap(({ text = '' }) => (text.includes(`"${job}"`) ? text : []));
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.program.kill(signal);
    await this.program.exited;
  }

  /**
   * Waits until two more ticks have passed in the process, and it has had a second to catch up. Without that, "no
   * second run" would prove nothing.
   */
  async settle(): Promise<void> {
    const pulses = (): Line[] => this.lines(undefined, PULSE.name).filter(({ kind }) => isOutcome(kind));
    const wanted = pulses().length + 2;
    const caughtUpAt = (this.lines('started')[0]?.at ?? NaN) + CATCH_UP_DELAY_MS + 1_000;
    await eventually(() => pulses().length >= wanted && pulses().some(({ at }) => at >= caughtUpAt));
  }
}

/**
 * Replicas in separate processes, and a server of their own. They only have the ACL permissions that docs/redis.md
 * requires. The fleet keeps what replicas have printed after they have ended.
 */
export class ProcessFleet {
  readonly replicas: Replica[] = [];

  private constructor(
    public server: RedisServer,
    private readonly serverArgs: readonly string[],
    readonly jobs: readonly JobPlan[],
    private readonly options: Partial<RedisLockModuleOptions>,
  ) {}

  static async of(jobs: readonly JobPlan[], options: Partial<RedisLockModuleOptions> = {}): Promise<ProcessFleet> {
    const folder = mkdtempSync(join(tmpdir(), 'job-records-'));
    cleanUp(() => rmSync(folder, { recursive: true, force: true }));

    const args = ['--dir', folder, '--user', 'locks', ...LEAST_ACL.server];
    const fleet = new ProcessFleet(await startRedis({ args }), args, jobs, options);
    fleets.push(fleet);
    return fleet;
  }

  get running(): Replica[] {
    return this.replicas.filter(({ hasExited }) => !hasExited);
  }

  async add(plan: Partial<Omit<ReplicaPlan, 'module'>> = {}): Promise<Replica> {
    const module = { connection: urlFor(this.server), commandTimeout: LONG_TIMEOUTS.commandTimeout, ...this.options };
    const whole = { ...plan, jobs: [...(plan.jobs ?? this.jobs), PULSE], module };
    const replica = new Replica(await runCompiled('app/jobs/job-replica.ts', { PLAN: JSON.stringify(whole) }), whole);
    this.replicas.push(replica);

    await replica.program.printed(/"started"/u);
    return replica;
  }

  addSeveral(count: number): Promise<Replica[]> {
    return Promise.all(Array.from({ length: count }, () => this.add()));
  }

  async stopAll(signal?: NodeJS.Signals): Promise<void> {
    await Promise.all(this.running.map((replica) => replica.stop(signal)));
  }

  async settle(): Promise<void> {
    await Promise.all(this.running.map((replica) => replica.settle()));
  }

  /** Waits until Redis has a key for each job. Before the first tick, that is its record. */
  async untilRecorded(): Promise<void> {
    for (const { name } of this.jobs) {
      const keys = async (): Promise<unknown[]> => (await this.server.command('KEYS', `*${name}*`)) as unknown[];
      await eventually(async () => (await keys()).length > 0, HANG_TIMEOUT_MS);
    }
  }

  /** Kills the server. Returns a function that starts it again, with its data. */
  async stopServer(): Promise<() => Promise<void>> {
    await this.server.command('SAVE');
    await this.server.stop('SIGKILL');
    return async () => {
      this.server = await startRedis({ args: this.serverArgs, port: this.server.port });
    };
  }

  lines(kind: Line['kind'], job?: string): Line[] {
    return this.replicas.flatMap((replica) => replica.lines(kind, job));
  }

  warningsAbout(job: string): string[] {
    return this.replicas.flatMap((replica) => replica.warningsAbout(job));
  }

  /** The tick of each run that has started, in order. */
  ticksOf(job: string): number[] {
    const ticks = this.replicas.flatMap((replica, index) =>
      replica.lines('began', job).map(({ due }) => {
        if (typeof due === 'number') return due;
        throw new Error(`A run of "${job}" belongs to no tick. Replica ${index} printed:\n${replica.program.output()}`);
      }),
    );
    return inOrder(ticks);
  }

  /** The runs whose tick had an earlier run, except for the repetitions that `onInterrupted` allows. */
  doubleRunsOf(job: JobPlan): Line[] {
    const runs = this.lines('began', job.name).sort((one, other) => one.at - other.at);
    return runs.filter((run, index) =>
      runs
        .slice(0, index)
        .some((earlier) => this.#isSameTick(job, earlier, run) && !this.#mayRepeat(job, earlier, run)),
    );
  }

  /**
   * Whether two runs share a tick. With `@Interval()`, `due` differs between replicas, but ticks are claimed at least
   * `minHold` apart. A run claims its tick between its `due` and its start, so this check holds on a slow machine.
   */
  #isSameTick({ schedule }: JobPlan, earlier: Line, later: Line): boolean {
    if (earlier.due === later.due) return true;
    if (typeof schedule === 'string') return false;

    const clockAhead = Math.max(...this.replicas.map(({ plan }) => plan.clockAhead ?? 0));
    const firstCalledAt = Math.min(Number(earlier.due), Number(later.due)) - clockAhead;
    // Redis and the replicas round their times to milliseconds.
    return later.at - firstCalledAt < MIN_HOLD_SHARE * schedule - 2;
  }

  /** A run that has finished still counts as interrupted if it lost its lock before Redis recorded the end. */
  #mayRepeat({ name, options }: JobPlan, earlier: Line, later: Line): boolean {
    const has = (kind: Line['kind']): boolean =>
      this.lines(kind, name).some(({ due, attempt }) => due === earlier.due && attempt === earlier.attempt);

    const isNextAttempt = later.due === earlier.due && Number(later.attempt) > Number(earlier.attempt);
    return options?.onInterrupted === 'repeat' && isNextAttempt && (!has('finished') || has('interrupted'));
  }

  /** For a job of every second: the ticks between its first and its last run that have not run. */
  gapsOf(job: string): number[] {
    const ticks = this.ticksOf(job);
    return secondsBetween(Math.min(...ticks), Math.max(...ticks)).filter((due) => !ticks.includes(due));
  }

  /**
   * For a job of every second: what has become of the ticks from its first to its last run. A tick is in `missed` once
   * for each report. A report with the reason `down` also stands for the ticks up to the next run or report.
   */
  accountOf(job: string): { all: number[]; ran: number[]; missed: number[] } {
    // A run may be cut off before it has printed anything.
    const interrupted = this.lines('interrupted', job).map(({ due = NaN }) => due);
    const ran = inOrder([...new Set([...this.ticksOf(job), ...interrupted])]);
    const all = secondsBetween(Math.min(...ran), Math.max(...ran));

    const reports = this.lines('missed', job);
    const withEvent = inOrder([...ran, ...reports.map(({ due = NaN }) => due)]);
    const missed = reports.flatMap(({ due = NaN, reason }) => {
      const next = withEvent.find((tick) => tick > due);
      return reason === 'down' && next !== undefined ? secondsBetween(due, next - 1_000) : due;
    });
    return { all, ran, missed: inOrder(missed.filter((due) => all.includes(due))) };
  }

  /** For a job of every second: the ticks that have neither run nor been reported. */
  silentGapsOf(job: string): number[] {
    const { all, ran, missed } = this.accountOf(job);
    return all.filter((due) => !ran.includes(due) && !missed.includes(due));
  }
}

/** Pass this to `afterEach()`. It checks each fleet that the test has made. */
export function expectNoTickTwice(): void {
  const doubleRuns = fleets.splice(0).flatMap((fleet) => fleet.jobs.flatMap((job) => fleet.doubleRunsOf(job)));
  expect({ doubleRuns }).toEqual({ doubleRuns: [] });
}

/** For a job that runs every second: checks that each tick has either run or been reported as missed, exactly once. */
export function expectTicksToAddUp(fleet: ProcessFleet, job: string): void {
  const { all, ran, missed } = fleet.accountOf(job);
  expect({ job, ticks: inOrder([...ran, ...missed]) }).toEqual({ job, ticks: all });
}

/** How long replicas get to start. */
const START_MS = 15_000;

/**
 * Makes a fleet whose jobs are daily unless they have a schedule, and calls `start` before the daily tick. Returns when
 * that tick is due.
 */
export async function startBeforeTick(
  jobs: readonly (Omit<JobPlan, 'schedule'> & Partial<JobPlan>)[],
  start: (fleet: ProcessFleet) => Promise<unknown>,
  options: Partial<RedisLockModuleOptions> = {},
): Promise<{ fleet: ProcessFleet; due: number }> {
  const due = Math.ceil((Date.now() + START_MS) / 1_000) * 1_000;
  const date = new Date(due);
  const pattern = `${date.getUTCSeconds()} ${date.getUTCMinutes()} ${date.getUTCHours()} * * *`;

  const scheduled = jobs.map((job) => ({ schedule: pattern, ...job }));
  const fleet = await ProcessFleet.of(scheduled, options);
  await start(fleet);

  if (Date.now() + HEAD_START_MS >= due) throw new Error(`The replicas were not ready within ${START_MS} ms.`);
  await eventually(() => Date.now() > due);
  return { fleet, due };
}

function inOrder(ticks: number[]): number[] {
  return ticks.sort((one, other) => one - other);
}

function secondsBetween(first: number, last: number): number[] {
  return Array.from({ length: (last - first) / 1_000 + 1 }, (_, index) => first + index * 1_000);
}

function isOutcome(kind: Line['kind']): boolean {
  return kind !== 'began' && kind !== 'finished';
}
