import { Injectable, Logger } from '@nestjs/common';

/** Stands for the work of the job. Printing a report twice does no harm, so an interrupted run may be repeated. */
@Injectable()
export class ReportPrinter {
  async print(): Promise<void> {
    Logger.log('Printed the sales report.', ReportPrinter.name);
  }
}
