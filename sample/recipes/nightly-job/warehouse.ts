/** Stands in for the work that the jobs of docs/jobs.md do. */
export abstract class Warehouse {
  abstract exportOrders(): Promise<void>;
  /** Exports the orders of one day, and replaces an earlier export of that day. */
  abstract exportDay(day: Date): Promise<void>;
  /** Archives a few old orders, and returns whether more are left. */
  abstract archiveBatch(): Promise<boolean>;
  abstract importPrices(signal: AbortSignal): Promise<void>;
  abstract countStock(): Promise<number>;
  abstract fetchOrders(): Promise<void>;
  abstract fillCache(): Promise<void>;
  abstract sendReport(tenantId: string): Promise<void>;
}
