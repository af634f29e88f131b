// test/docs/jobs-page.long.spec.ts follows these jobs through days and deploys.
import { beforeEach, expect, it, jest } from '@jest/globals';
import { TenantReports } from '../../sample/recipes/nightly-job/tenant-reports.js';
import { TenantSync } from '../../sample/recipes/nightly-job/tenant-sync.js';
import { Warehouse } from '../../sample/recipes/nightly-job/warehouse.js';
import { startContext, type NestContext } from '../support/nest-context.js';

/** The next tick is half a year away, so the jobs only run when a test starts them. */
const PATTERN = `0 0 1 ${((new Date().getUTCMonth() + 6) % 12) + 1} *`;

let patterns: Map<string, string>;
let reports: string[];
let warehouse: Pick<Warehouse, 'reportPatterns' | 'saveReportPattern' | 'hasTenant' | 'sendReport'>;
let nest: NestContext;
let tenants: TenantSync;

beforeEach(async () => {
  [patterns, reports] = [new Map(), []];
  warehouse = {
    reportPatterns: async () => patterns,
    saveReportPattern: async (id, pattern) => void patterns.set(id, pattern),
    hasTenant: async (id) => patterns.has(id),
    sendReport: async (id) => void reports.push(id),
  };
  nest = await startContext({ providers: [TenantReports, TenantSync, { provide: Warehouse, useValue: warehouse }] });
  tenants = nest.app.get(TenantSync);
});

it('sends no report to a tenant that has left since the last poll', async () => {
  for (const id of ['ada', 'bob']) await tenants.savePattern(id, PATTERN);
  await tenants.sync();
  patterns.delete('ada');

  for (const id of ['ada', 'bob']) await nest.locks.runNow(`report:${id}`);
  expect(reports).toEqual(['bob']);
});

it.each(['daily', '0 3 30 2 *'])('refuses the pattern "%s", and keeps the previous one', async (invalid) => {
  await tenants.savePattern('ada', PATTERN);

  await expect(tenants.savePattern('ada', invalid)).rejects.toThrow();
  expect(patterns.get('ada')).toBe(PATTERN);
});

it('logs a failed poll instead of rejecting, and adds the job at the next one', async () => {
  await tenants.savePattern('ada', PATTERN);
  jest.spyOn(warehouse, 'reportPatterns').mockRejectedValueOnce(new Error('The database is down.'));

  await tenants.sync();
  expect(nest.log.at('error')).toEqual([expect.stringContaining('The database is down.')]);

  await tenants.sync();
  await nest.locks.runNow('report:ada');
  expect(reports).toEqual(['ada']);
});
