import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { OnOneReplica } from 'nestjs-redis-lock';
import { DemoPrinter } from './demo-printer.js';

/** The app's job, with a short lease. If its shop is killed, the other one repeats the run before the next tick. */
@Injectable()
export class DemoReportJob {
  constructor(private readonly printer: DemoPrinter) {}

  @Cron('*/10 * * * * *')
  @OnOneReplica('sales-report', { catchUp: '1m', onInterrupted: 'repeat', ttl: '3s' })
  async print(): Promise<void> {
    await this.printer.print();
  }
}
