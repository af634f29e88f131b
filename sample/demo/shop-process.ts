// One process of the shop. It runs the app of sample/src unchanged, and replaces the three providers that stand for the
// outside world with ones that report to the page.
import type { AddressInfo } from 'node:net';
import type { NestExpressApplication } from '@nestjs/platform-express';
import { Test } from '@nestjs/testing';
import { AppModule } from '../src/app.module.js';
import { CardTerminal } from '../src/shop/card-terminal.js';
import { ReportPrinter } from '../src/shop/report-printer.js';
import { StockStore } from '../src/shop/stock-store.js';
import { RemoteStockStore } from './surroundings/remote-stock-store.js';
import { StagedPrinter } from './surroundings/staged-printer.js';
import { StagedTerminal } from './surroundings/staged-terminal.js';
import { SurroundingsModule } from './surroundings/surroundings.module.js';

const shop = await Test.createTestingModule({ imports: [AppModule, SurroundingsModule] })
  .overrideProvider(StockStore)
  .useClass(RemoteStockStore)
  .overrideProvider(CardTerminal)
  .useClass(StagedTerminal)
  .overrideProvider(ReportPrinter)
  .useClass(StagedPrinter)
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
