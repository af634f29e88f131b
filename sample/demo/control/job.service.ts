import { ConflictException, Injectable, ServiceUnavailableException } from '@nestjs/common';
import { filter, firstValueFrom, map, startWith, timeout } from 'rxjs';
import { FaultService } from './fault.service.js';
import { EventFeed } from './event-feed.js';
import { Processes } from './processes.js';
import type { KillPhase, RunId, ShownRun } from './shop-event.js';

const SHOWN_RUNS = 6;
/** Longer than two periods of the job. */
const RUN_TIMEOUT_MS = 25_000;

/** Keeps the last runs of the job for the page, and kills a shop in the middle of a run. */
@Injectable()
export class JobService {
  /** The latest run comes first. */
  private runs: readonly ShownRun[] = [];
  private kill: KillPhase = 'idle';

  constructor(
    private readonly feed: EventFeed,
    private readonly processes: Processes,
    private readonly faults: FaultService,
  ) {
    feed.live.subscribe((event) => {
      if (event.type === 'process' && event.state === 'down')
        this.end('interrupted', ({ shop }) => shop === event.name);
    });
  }

  get isKilling(): boolean {
    return this.kill !== 'idle';
  }

  onStarted({ shop, due, attempt }: RunId): void {
    this.runs = [{ shop, due, attempt, state: 'running' as const }, ...this.runs].slice(0, SHOWN_RUNS);
    this.publish();
  }

  onFinished({ shop, due }: RunId): void {
    this.end('finished', (run) => run.shop === shop && run.due === due);
  }

  /** If the job is not running, waits for its next run first. Resolves when the killed shop is back. */
  async killRunningShop(): Promise<void> {
    const reason = this.faults.unavailableFaults()['kill-shop'];
    if (reason !== undefined) throw new ConflictException(reason);
    if (this.feed.isSaleOpen) throw new ConflictException('A sale is still running.');
    if (this.isKilling) throw new ConflictException('A shop is already being killed.');

    this.enter('waiting for a run');
    try {
      // An interrupted second attempt is not repeated, so only a first attempt shows a takeover.
      const run = await this.findRun(({ state, attempt }) => state === 'running' && attempt === 1);
      const shop = this.processes.shops.find(({ name }) => name === run?.shop);
      if (run === undefined || shop === undefined) {
        throw new ServiceUnavailableException('The job has not run. Is Redis running?');
      }

      // The restarted shop could repeat the run too. Its restart waits, so the visitor sees the other shop take over.
      const takenOver = this.findRun((other) => other.shop !== run.shop && other.due >= run.due);
      const restarted = shop.kill(takenOver);
      this.end('interrupted', (each) => each === run);
      this.enter('killed');
      await restarted;
    } finally {
      this.enter('idle');
    }
  }

  /** Resolves with `undefined` if no such run comes in time, or if the sample ends. */
  private findRun(matches: (run: ShownRun) => boolean): Promise<ShownRun | undefined> {
    const found = this.feed.live.pipe(
      startWith(undefined),
      map(() => this.runs.find(matches)),
      filter((run) => run !== undefined),
      timeout({ first: RUN_TIMEOUT_MS }),
    );
    return firstValueFrom(found).catch(() => undefined);
  }

  private end(state: ShownRun['state'], matches: (run: ShownRun) => boolean): void {
    this.runs = this.runs.map((run) => (run.state === 'running' && matches(run) ? { ...run, state } : run));
    this.publish();
  }

  private enter(phase: KillPhase): void {
    this.kill = phase;
    this.publish();
  }

  private publish(): void {
    void this.feed.report({ type: 'job', runs: this.runs, kill: this.kill });
  }
}
