// One shop process. It runs the routes and services of sample/src unchanged. The store, the card terminal and the
// job are replaced with ones that report to the page.
import type { AddressInfo } from 'node:net';
import type { NestExpressApplication } from '@nestjs/platform-express';
import { ScheduleModule } from '@nestjs/schedule';
import { Test } from '@nestjs/testing';
import { RedisLockModule } from 'nestjs-redis-lock';
import { REDIS_URL } from '../src/redis-url.js';
import { CardTerminal } from '../src/shop/card-terminal.js';
import { SalesReportJob } from '../src/shop/sales-report.job.js';
import { ShopModule } from '../src/shop/shop.module.js';
import { StockStore } from '../src/shop/stock-store.js';
import { RemoteStockStore } from './shop-adapters/remote-stock-store.js';
import { SHOP_NAME } from './shop-adapters/shop-name.js';
import { DemoReportJob } from './shop-adapters/demo-report.job.js';
import { DemoTerminal } from './shop-adapters/demo-terminal.js';
import { ShopAdaptersModule } from './shop-adapters/shop-adapters.module.js';

const locks = RedisLockModule.forRoot({
  connection: REDIS_URL,
  // These times are chosen for the demo's faults.
  defaults: {
    metadata: SHOP_NAME, // The dashboard shows it next to the lock.
    ttl: '3s', // How long the others wait after a holder has died.
    wait: '90s', // Longer than the slow buyer takes.
    backendWait: '30s', // How long a buyer waits while Redis is down.
  },
});

const shop = await Test.createTestingModule({
  imports: [locks, ScheduleModule.forRoot(), ShopModule, ShopAdaptersModule],
})
  .overrideProvider(StockStore)
  .useClass(RemoteStockStore)
  .overrideProvider(CardTerminal)
  .useClass(DemoTerminal)
  .overrideProvider(SalesReportJob)
  .useClass(DemoReportJob)
  .compile();
const app = shop.createNestApplication<NestExpressApplication>({
  logger: ['error'], // The launcher reports an outage of Redis, once for all shops.
});

let closing: Promise<void> | undefined;
const close = (): void => {
  closing ??= app.close().finally(() => process.exit());
  // Node closes idle connections only once, and keeps those that become idle later.
  setInterval(() => app.getHttpServer().closeIdleConnections(), 50);
};
process.on('SIGTERM', close);
process.on('disconnect', close); // The launcher has died.

const server = await app.listen(0, '127.0.0.1');
process.send?.((server.address() as AddressInfo).port);
