/** Stands in for the work done by the jobs in docs/jobs.md. */
export abstract class Warehouse {
  abstract exportOrders(): Promise<void>;
  abstract shops(): Promise<string[]>;
  /** Exports a shop's orders of one day, and replaces an earlier export of that day. */
  abstract exportDay(day: Date, shop: string): Promise<void>;
  /** Archives a few old orders, and returns whether more are left. */
  abstract archiveBatch(): Promise<boolean>;
  abstract importPrices(signal?: AbortSignal): Promise<void>;
  abstract countStock(): Promise<number>;
  abstract fetchOrders(): Promise<void>;
  abstract fillCache(): Promise<void>;
  /** The cron pattern of each tenant's report, by the tenant's ID. */
  abstract reportPatterns(): Promise<Map<string, string>>;
  abstract saveReportPattern(tenantId: string, pattern: string): Promise<void>;
  abstract hasTenant(tenantId: string): Promise<boolean>;
  abstract sendReport(tenantId: string): Promise<void>;
}
