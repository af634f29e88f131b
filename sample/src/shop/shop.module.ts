import { Module } from '@nestjs/common';
import { CardTerminal } from './card-terminal.js';
import { DeliveryController } from './delivery.controller.js';
import { DeliveryService } from './delivery.service.js';
import { SalesReportJob } from './sales-report.job.js';
import { ShopController } from './shop.controller.js';
import { ShopService } from './shop.service.js';
import { StockStore } from './stock-store.js';

@Module({
  controllers: [ShopController, DeliveryController],
  providers: [ShopService, DeliveryService, SalesReportJob, StockStore, CardTerminal],
})
export class ShopModule {}
