import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { OnOneReplica } from 'nestjs-redis-lock';
import { ReportPrinter } from './report-printer.js';

@Injectable()
export class SalesReportJob {
  constructor(private readonly printer: ReportPrinter) {}

  /** One process prints each report. If it dies in the middle, another one prints the report again. */
  @Cron('*/10 * * * * *')
  @OnOneReplica('sales-report', { catchUp: '1m', onInterrupted: 'repeat', ttl: '3s' })
  async print(): Promise<void> {
    await this.printer.print();
  }
}
