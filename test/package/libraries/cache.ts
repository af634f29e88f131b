// Five requests ask for a report that is not in the cache.
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { CACHE_MANAGER, CacheInterceptor, CacheModule, type Cache } from '@nestjs/cache-manager';
import { Controller, Get, Param, UseInterceptors } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';
import { Checkpoint } from '../../support/checkpoint.js';
import { eventually } from '../../support/eventually.js';
import { startApp, type App } from './start-app.js';

let computation: Checkpoint;

async function sumUp(month: string) {
  await computation.pass();
  return `report of ${month}`;
}

@Controller()
class ReportController {
  @Get('reports/:month')
  @UseInterceptors(CacheInterceptor) // above the lock
  @WithLock('report:{params.month}') // not {0}
  async read(@Param('month') month: string) {
    return sumUp(month);
  }

  @Get('cache-below/:month')
  @WithLock('report:{params.month}')
  @UseInterceptors(CacheInterceptor)
  async cacheBelow(@Param('month') month: string) {
    return sumUp(month);
  }

  @Get('argument/:month')
  @UseInterceptors(CacheInterceptor)
  @WithLock('report:{0}')
  async argument(@Param('month') month: string) {
    return sumUp(month);
  }

  @Get('argument-and-cache-below/:month')
  @WithLock('report:{0}')
  @UseInterceptors(CacheInterceptor)
  async argumentAndCacheBelow(@Param('month') month: string) {
    return sumUp(month);
  }
}

const start = (t: TestContext) => startApp(t, { imports: [CacheModule.register()], controllers: [ReportController] });

/** Returns how often the report was computed. */
async function askFiveTimes({ request, waitingFor }: App, route: string) {
  computation = new Checkpoint();
  const responses = Array.from({ length: 5 }, () => request('GET', `${route}/may`));
  await eventually(async () => (await waitingFor('report:may')) === 4);
  computation.open();

  for (const response of responses) assert.deepEqual(await response, { status: 200, text: 'report of may' });
  return computation.arrivals;
}

const COMPUTATIONS = { reports: 1, 'cache-below': 5, argument: 5, 'argument-and-cache-below': 5 };

for (const [route, count] of Object.entries(COMPUTATIONS))
  test(`computations of /${route}: ${count}`, async (t) =>
    assert.equal(await askFiveTimes(await start(t), route), count));

test('the lock does not wait for a slow write to the cache', async (t) => {
  const shop = await start(t);
  t.mock.method(shop.app.get<Cache>(CACHE_MANAGER), 'set', () => new Promise(() => {}));

  assert.equal(await askFiveTimes(shop, 'reports'), 5);
});

test('a request for a cached report waits for the lock too', async (t) => {
  const shop = await start(t);
  await askFiveTimes(shop, 'reports');

  const lock = await shop.locks.acquire('report:may');
  const response = shop.request('GET', 'reports/may');
  await eventually(async () => (await shop.waitingFor('report:may')) === 1);
  await lock.release();

  assert.equal((await response).status, 200);
  assert.equal(computation.arrivals, 1);
});
