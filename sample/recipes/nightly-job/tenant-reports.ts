import { Injectable, Logger } from '@nestjs/common';
import { SchedulerRegistry } from '@nestjs/schedule';
import { CronJob } from 'cron';
import { RedisLockService } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

const CATCH_UP_MS = 6 * 3_600_000;

@Injectable()
export class TenantReports {
  private readonly logger = new Logger(TenantReports.name);

  constructor(
    private readonly locks: RedisLockService,
    private readonly scheduler: SchedulerRegistry,
    private readonly warehouse: Warehouse,
  ) {}

  /** Each replica calls this for each tenant. */
  schedule(tenantId: string, pattern: string): void {
    const job: CronJob = new CronJob(pattern, () => this.report(tenantId, job), null, true, 'UTC');
    this.scheduler.addCronJob(`report:${tenantId}`, job); // stops the job when the app closes

    const latest = latestTickOf(job);
    if (latest !== undefined) void this.report(tenantId, latest); // runs only if no replica has run that tick
  }

  private async report(tenantId: string, due: CronJob | Date): Promise<void> {
    const options = { due, catchUp: CATCH_UP_MS, label: 'report' };
    try {
      await this.locks.runOnce(`report:${tenantId}`, options, () => this.warehouse.sendReport(tenantId));
    } catch (error) {
      this.logger.error(error);
    }
  }
}

/** The last tick that may still be made up for. */
function latestTickOf({ cronTime }: CronJob): Date | undefined {
  const tickAfter = (time: Date): Date => cronTime.getNextDateFrom(time, 'UTC').toJSDate();
  const now = new Date();

  let latest: Date | undefined;
  for (let tick = tickAfter(new Date(now.getTime() - CATCH_UP_MS)); tick <= now; tick = tickAfter(tick)) {
    latest = tick;
  }
  return latest;
}
