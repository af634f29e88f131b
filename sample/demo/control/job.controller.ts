import { Body, Controller, HttpCode, Post } from '@nestjs/common';
import { JobService } from './job.service.js';
import type { RunId } from './shop-event.js';

/** Receives the shops' reports of job runs, and the page's request to kill the shop that runs the job. */
@Controller('job')
export class JobController {
  constructor(private readonly job: JobService) {}

  @Post('started')
  @HttpCode(204)
  started(@Body() run: RunId): void {
    this.job.onStarted(run);
  }

  @Post('finished')
  @HttpCode(204)
  finished(@Body() run: RunId): void {
    this.job.onFinished(run);
  }

  @Post('lost')
  @HttpCode(204)
  lost(@Body() run: RunId): void {
    this.job.onLost(run);
  }

  @Post('kill')
  @HttpCode(204)
  kill(): Promise<void> {
    return this.job.killRunningShop();
  }
}
