import { Module, type DynamicModule } from '@nestjs/common';
import { StockStore } from '../books/stock-store.js';
import { ShopSetting } from '../shop-setting.js';
import { ReportPrinter } from '../shop/report-printer.js';
import { LockWatch } from './lock-watch.js';
import { RemoteStockStore } from './remote-stock-store.js';
import { StageLink } from './stage-link.js';
import { StagedPrinter } from './staged-printer.js';

/** Connects a shop to the stock and to the page. A real shop would have a database instead. */
@Module({})
export class SurroundingsModule {
  static for(setting: ShopSetting): DynamicModule {
    return {
      module: SurroundingsModule,
      global: true,
      providers: [
        { provide: ShopSetting, useValue: setting },
        { provide: StockStore, useClass: RemoteStockStore },
        { provide: ReportPrinter, useClass: StagedPrinter },
        StageLink,
        LockWatch,
      ],
      exports: [ShopSetting, StockStore, ReportPrinter, StageLink],
    };
  }
}
