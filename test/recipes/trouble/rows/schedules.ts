import type { Type } from '@nestjs/common';
import { Cron, Interval } from '@nestjs/schedule';
import { NightlyExport } from '../../../../sample/recipes/nightly-job/nightly-export.js';
import { StockTotal } from '../../../../sample/recipes/nightly-job/stock-total.js';
import { TenantReports } from '../../../../sample/recipes/nightly-job/tenant-reports.js';
import { TenantSync } from '../../../../sample/recipes/nightly-job/tenant-sync.js';
import { Warehouse } from '../../../../sample/recipes/nightly-job/warehouse.js';
import { Feed, PriceFeed } from '../../../../sample/recipes/one-leader/price-feed.js';
import { atMost, nothingCutOff, nothingRepeated, unlessGraceEnds, unlessLockIsLost } from '../checks.js';
import type { Check, History, Row, World } from '../row.js';

const EACH_SECOND = Cron('* * * * * *', { timeZone: 'UTC' });
/** How long before its tick a tenant signs up. That leaves the replicas many polls to find it. */
const NOTICE_SECONDS = 15;

/** Replaces the schedule of a recipe's method, because the spec cannot wait for the night. */
function rescheduled<T>(recipe: Type<T>, method: keyof T & string, schedule: MethodDecorator): Type<T> {
  const prototype = recipe.prototype as object;
  schedule(prototype, method, Object.getOwnPropertyDescriptor(prototype, method)!);
  return recipe;
}

/** Does the work of the current tick, and returns the tick's time. */
async function workOnTick({ locks, work }: World): Promise<number> {
  const due = locks().currentRun()!.due.getTime();
  await work({ id: String(due) });
  return due;
}

const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, index) => from + index);

/** Returns a cron pattern by tenant ID. There is one tenant per second: its ID is the time when its report is due. */
function tenantPatterns(): Map<string, string> {
  const seconds = range(Math.floor(performance.timeOrigin / 1_000), Math.floor(Date.now() / 1_000) + NOTICE_SECONDS);
  return new Map(
    seconds.map((second) => {
      const due = new Date(second * 1_000);
      return [String(second), `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`];
    }),
  );
}

/** Returns the tenants that got no report. It only considers those between the first paused report and the latest. */
function tenantsWithoutReport({ runs }: History): number[] {
  const tenants = runs.map(({ id }) => Number(id));
  const first = Number(runs.find(({ isPaused }) => isPaused)?.id);
  return range(first, Math.max(...tenants)).filter((tenant) => !tenants.includes(tenant));
}

const noTenantIsSkipped: Check = (history) => tenantsWithoutReport(history).map((tenant) => `${tenant} got no report`);

const latestTotalIsStored: Check = async ({ runs, db }) => {
  const { pieces } = (await db.query<{ pieces: string }>('select pieces from stock_total')).rows[0]!;
  return pieces === runs.at(-1)?.id ? [] : [`the total of the earlier tick ${pieces} is stored`];
};

const tokensNeverFall: Check = ({ runs }) =>
  runs.filter(({ id }, index) => Number(id) < Number(runs[index - 1]?.id)).map(({ id }) => `token ${id} came late`);

export const SCHEDULE_ROWS: readonly Row[] = [
  {
    // Lost ticks are not checked: jobs.md allows them while Redis is down or the previous run is still going.
    name: 'a nightly job',
    page: 'jobs.md',
    module: (world) => ({
      providers: [
        rescheduled(NightlyExport, 'run', EACH_SECOND),
        { provide: Warehouse, useValue: { exportOrders: () => workOnTick(world) } },
      ],
    }),
    checks: [nothingRepeated, unlessGraceEnds(nothingCutOff), atMost(1)],
  },
  {
    name: 'a job with a fencing token',
    page: 'recipes/fencing-in-postgresql.md',
    tables: 'create table stock_total (pieces bigint, token bigint); insert into stock_total values (0, 0)',
    module: (world) => ({
      providers: [
        rescheduled(StockTotal, 'run', EACH_SECOND),
        { provide: Warehouse, useValue: { countStock: () => workOnTick(world) } },
      ],
    }),
    checks: [latestTotalIsStored, unlessLockIsLost(nothingRepeated), unlessGraceEnds(nothingCutOff), atMost(1)],
  },
  {
    name: 'a job for each tenant',
    page: 'recipes/job-per-tenant.md',
    module: ({ work }) => {
      const warehouse: Partial<Warehouse> = {
        reportPatterns: async () => tenantPatterns(),
        hasTenant: async () => true,
        sendReport: (id) => work({ id }),
      };
      const sync = rescheduled(TenantSync, 'sync', Interval(1_000));
      return { providers: [TenantReports, sync, { provide: Warehouse, useValue: warehouse }] };
    },
    isIdle: (history) => tenantsWithoutReport(history).length === 0,
    checks: [noTenantIsSkipped, nothingRepeated, unlessGraceEnds(nothingCutOff)],
  },
  {
    name: 'one leader',
    page: 'recipes/one-leader.md',
    module: ({ work }) => {
      const feed: Feed = {
        async run(signal, fencingToken) {
          while (!signal.aborted) {
            await work({ id: String(fencingToken) }, signal).catch(() => undefined);
          }
        },
      };
      return { providers: [PriceFeed, { provide: Feed, useValue: feed }] };
    },
    checks: [tokensNeverFall, nothingCutOff, atMost(1)],
  },
];
