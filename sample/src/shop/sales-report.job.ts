import { Injectable, Logger } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { OnOneReplica } from 'nestjs-redis-lock';

@Injectable()
export class SalesReportJob {
  /** One process prints each report. A tick that falls into a restart of all processes runs late. */
  @Cron('*/10 * * * * *')
  @OnOneReplica('sales-report', { catchUp: '1m' })
  async print(): Promise<void> {
    Logger.log('Printed the sales report.', SalesReportJob.name); // Stands for the work of the job.
  }
}
