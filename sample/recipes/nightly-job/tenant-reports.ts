import { Injectable } from '@nestjs/common';
import { CronJob } from 'cron';
import { lockKey, RedisLockService } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

@Injectable()
export class TenantReports {
  constructor(
    private readonly locks: RedisLockService,
    private readonly warehouse: Warehouse,
  ) {}

  schedule(tenantId: string, pattern: string): void {
    const cronJob = CronJob.from({ cronTime: pattern, timeZone: 'UTC', onTick: () => {} });
    const options = { catchUp: '6h', label: 'report' } as const; // without a label, each tenant gets its own time series
    this.locks.addJob(lockKey`report:${tenantId}`, cronJob, options, async () => {
      // The tenant may have left before this replica has removed the job.
      if (await this.warehouse.hasTenant(tenantId)) await this.warehouse.sendReport(tenantId);
    });
  }

  async reschedule(tenantId: string, pattern: string): Promise<void> {
    await this.locks.removeJob(lockKey`report:${tenantId}`, { keepRecord: true });
    this.schedule(tenantId, pattern);
  }

  cancel(tenantId: string): Promise<void> {
    return this.locks.removeJob(lockKey`report:${tenantId}`);
  }
}
