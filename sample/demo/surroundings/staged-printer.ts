import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable } from '@nestjs/common';
import { RedisLockService } from 'nestjs-redis-lock';
import { SHOP_NAME } from './shop-name.js';
import { StageLink } from './stage-link.js';

/** A run, the lease of a killed shop (3 s) and the repetition all fit between two ticks. */
const PRINT_MS = 2_000;

/** Prints nothing. It takes its time, and shows the run on the page. */
@Injectable()
export class StagedPrinter {
  constructor(
    private readonly locks: RedisLockService,
    private readonly stage: StageLink,
  ) {}

  async print(): Promise<void> {
    const current = this.locks.currentRun();
    if (current === undefined) throw new Error('Only the job prints reports.');

    const run = { shop: SHOP_NAME, due: current.due.getTime(), attempt: current.attempt };
    await this.stage.post('job/started', run);
    await sleep(PRINT_MS);
    await this.stage.post('job/finished', run);
  }
}
