/** The work of the job. Printing a report a second time does no harm, so an interrupted run may be repeated. */
export abstract class ReportPrinter {
  abstract print(): Promise<void>;
}
