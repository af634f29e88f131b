import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LockJobMessage, OnOneReplicaOptions, RedisLockModuleOptions } from 'nestjs-redis-lock';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';
import { LEAST_ACL, urlFor } from '../support/least-acl.js';
import { HANG_TIMEOUT_MS, LONG_TIMEOUTS } from '../support/timeouts.mjs';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { runCompiled } from '../support/run-compiled.js';
import type { RunningProgram } from '../support/run-program.js';

export const EVERY_SECOND = '* * * * * *';

/** A replica whose clock is this far ahead gets the ticks. */
export const HEAD_START_MS = 200;

export interface JobPlan {
  readonly name: string;
  readonly pattern: string;
  readonly options?: OnOneReplicaOptions;
  /** Milliseconds that a run takes, or how it fails. Default: 0. */
  readonly work?: number | 'hangs in its first attempt' | 'kills its process';
}

export interface ReplicaPlan {
  readonly jobs: readonly JobPlan[];
  readonly module: RedisLockModuleOptions;
  /** Milliseconds. */
  readonly clockAhead?: number;
  /** The main file of a built package. Default: the source. */
  readonly library?: string;
  /** That package keeps no records, and has no events for jobs. */
  readonly isOld?: boolean;
}

/** What a replica prints. `began` and `finished` come from the job itself, and the outcomes are its events. */
export interface Line {
  readonly kind: 'started' | 'began' | 'finished' | 'warning' | 'error' | 'list' | LockJobMessage['outcome'];
  readonly job?: string;
  readonly due?: number;
  readonly attempt?: number;
  readonly reason?: string | undefined;
  readonly text?: string;
  /** What `list()` has found. A replica calls it on SIGUSR2. */
  readonly keys?: readonly string[];
}

/** Shows that time has passed in a replica: each tick has an outcome there. */
const PULSE: JobPlan = { name: 'pulse', pattern: EVERY_SECOND };

/** One process of job-replica.ts. */
export class Replica {
  hasExited = false;

  constructor(
    readonly program: RunningProgram,
    readonly plan: ReplicaPlan,
  ) {
    void program.exited.then(() => (this.hasExited = true));
  }

  lines(kind?: Line['kind'], job?: string): Line[] {
    const complete = this.program.output().match(/^\{.*\}\n/gmu) ?? [];
    return complete
      .map((text) => JSON.parse(text) as Line)
      .filter((line) => (kind === undefined || line.kind === kind) && (job === undefined || line.job === job));
  }

  warningsAbout(job: string): string[] {
    return this.lines('warning').flatMap(({ text = '' }) => (text.includes(`"${job}"`) ? text : []));
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.program.kill(signal);
    await this.program.exited;
  }

  /** Waits until two more seconds have passed in the process. Without that, "no second run" would prove nothing. */
  async settle(): Promise<void> {
    const pulses = (): number => this.lines(undefined, PULSE.name).filter(({ kind }) => isOutcome(kind)).length;
    const wanted = pulses() + 2;
    await eventually(() => pulses() >= wanted);
  }
}

/**
 * Replicas in separate processes, and a server of their own. They only have the ACL permissions that docs/redis.md
 * requires. The fleet keeps what replicas have printed after they have ended.
 */
export class Fleet {
  readonly replicas: Replica[] = [];

  private constructor(
    public server: RedisServer,
    private readonly serverArgs: readonly string[],
    readonly jobs: readonly JobPlan[],
    private readonly options: Partial<RedisLockModuleOptions>,
  ) {}

  static async of(jobs: readonly JobPlan[], options: Partial<RedisLockModuleOptions> = {}): Promise<Fleet> {
    const folder = mkdtempSync(join(tmpdir(), 'job-records-'));
    cleanUp(() => rmSync(folder, { recursive: true, force: true }));

    const args = ['--dir', folder, '--user', 'locks', ...LEAST_ACL.server];
    return new Fleet(await startRedis({ args }), args, jobs, options);
  }

  get running(): Replica[] {
    return this.replicas.filter(({ hasExited }) => !hasExited);
  }

  async add(plan: Partial<Omit<ReplicaPlan, 'module'>> = {}): Promise<Replica> {
    const module = { connection: urlFor(this.server), commandTimeout: LONG_TIMEOUTS.commandTimeout, ...this.options };
    const whole = { ...plan, jobs: [...(plan.jobs ?? this.jobs), PULSE], module };
    const replica = new Replica(await runCompiled('jobs/job-replica.ts', { PLAN: JSON.stringify(whole) }), whole);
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
    const withEvents = this.running.filter(({ plan }) => plan.isOld !== true);
    await Promise.all(withEvents.map((replica) => replica.settle()));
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

  /** The tick of each run that has begun, in order. */
  ticksOf(job: string): number[] {
    const ticks = this.lines('began', job).map(({ due }) => due);
    if (!ticks.every((due) => typeof due === 'number')) throw new Error(`A run of "${job}" belongs to no tick.`);
    return ticks.sort((one, other) => one - other);
  }

  /** The ticks for which more than one run has begun. */
  repeatedTicksOf(job: string): number[] {
    return this.ticksOf(job).filter((due, index, all) => due === all[index - 1]);
  }

  /** For a job of every second: the ticks between its first and its last run that have not run. */
  gapsOf(job: string): number[] {
    const ticks = this.ticksOf(job);
    return secondsBetween(Math.min(...ticks), Math.max(...ticks)).filter((due) => !ticks.includes(due));
  }

  /** The gaps that no replica has reported. A report with the reason `down` covers all ticks up to the next run. */
  silentGapsOf(job: string): number[] {
    const ticks = this.ticksOf(job);
    const covers = ({ due = NaN, reason }: Line, gap: number): boolean =>
      due === gap || (reason === 'down' && due < gap && !ticks.some((tick) => tick > due && tick < gap));

    const reports = this.lines('missed', job);
    return this.gapsOf(job).filter((gap) => !reports.some((report) => covers(report, gap)));
  }
}

/** How long replicas get to start. It follows the time that the last ones have needed. */
let startTime = 3_000;

/**
 * Makes a fleet with daily jobs, and calls `start` before their tick. Returns when the tick is due. If `start` ends too
 * late, it begins again with a new fleet and a later tick.
 */
export async function startBeforeTick(
  jobs: readonly Omit<JobPlan, 'pattern'>[],
  start: (fleet: Fleet) => Promise<unknown>,
  options: Partial<RedisLockModuleOptions> = {},
): Promise<{ fleet: Fleet; due: number }> {
  for (;;) {
    const begin = Date.now();
    const due = Math.ceil((begin + startTime) / 1_000) * 1_000;
    const date = new Date(due);
    const pattern = `${date.getUTCSeconds()} ${date.getUTCMinutes()} ${date.getUTCHours()} * * *`;

    const daily = jobs.map((job) => ({ ...job, pattern }));
    const fleet = await Fleet.of(daily, options);
    await start(fleet);

    startTime = 1.5 * (Date.now() - begin);
    if (Date.now() + HEAD_START_MS < due) {
      await eventually(() => Date.now() > due, HANG_TIMEOUT_MS);
      return { fleet, due };
    }
    await fleet.stopAll('SIGKILL');
  }
}

export function secondsBetween(first: number, last: number): number[] {
  return Array.from({ length: (last - first) / 1_000 + 1 }, (_, index) => first + index * 1_000);
}

function isOutcome(kind: Line['kind']): boolean {
  return kind !== 'began' && kind !== 'finished';
}
