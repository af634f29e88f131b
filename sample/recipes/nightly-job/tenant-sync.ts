import { Injectable, Logger, type OnApplicationBootstrap } from '@nestjs/common';
import { Interval } from '@nestjs/schedule';
import { CronTime } from 'cron';
import { TenantReports } from './tenant-reports.js';
import { Warehouse } from './warehouse.js';

@Injectable()
export class TenantSync implements OnApplicationBootstrap {
  private patterns = new Map<string, string>();
  private isSyncing = false;

  constructor(
    private readonly reports: TenantReports,
    private readonly warehouse: Warehouse,
  ) {}

  onApplicationBootstrap(): Promise<void> {
    return this.sync();
  }

  /** Call this when a tenant signs up or changes its pattern. */
  async savePattern(tenantId: string, pattern: string): Promise<void> {
    new CronTime(pattern).sendAt(); // throws for an invalid pattern, which would leave the tenant without a job
    await this.warehouse.saveReportPattern(tenantId, pattern);
  }

  @Interval(60_000) // no @OnOneReplica(): every replica needs the jobs
  async sync(): Promise<void> {
    if (this.isSyncing) return;
    this.isSyncing = true;
    try {
      await this.apply(await this.warehouse.reportPatterns());
    } catch (error) {
      // The next poll tries again. In a message listener, a rejection would end the process.
      Logger.error(`Could not load the patterns: ${String(error)}`, 'TenantSync');
    } finally {
      this.isSyncing = false;
    }
  }

  private async apply(patterns: Map<string, string>): Promise<void> {
    for (const tenantId of new Set([...this.patterns.keys(), ...patterns.keys()])) {
      const pattern = patterns.get(tenantId);
      try {
        if (pattern === undefined) await this.reports.cancel(tenantId);
        else if (pattern !== this.patterns.get(tenantId)) await this.reports.reschedule(tenantId, pattern);
      } catch (error) {
        // One tenant's invalid pattern must not cost the others their jobs.
        Logger.error(`Could not update the job of ${tenantId}: ${String(error)}`, 'TenantSync');
      }
    }
    this.patterns = new Map(patterns);
  }
}
