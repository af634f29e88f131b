import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { OnOneReplica, WithLock } from 'nestjs-redis-lock';

export abstract class ReportWriter {
  abstract write(period: 'daily' | 'weekly'): Promise<void>;
}

@Injectable()
export class ReportJobs {
  constructor(private readonly reports: ReportWriter) {}

  @Cron('0 3 * * *', { timeZone: 'UTC' })
  @OnOneReplica('daily-report', { ttl: '2m' })
  @WithLock('reports', { ttl: '2m', wait: '1h', backendWait: '1h' })
  async daily(): Promise<void> {
    await this.reports.write('daily');
  }

  @Cron('0 3 * * 1', { timeZone: 'UTC' })
  @OnOneReplica('weekly-report', { ttl: '2m' })
  @WithLock('reports', { ttl: '2m', wait: '1h', backendWait: '1h' })
  async weekly(): Promise<void> {
    await this.reports.write('weekly');
  }
}
