import { Module, type DynamicModule } from '@nestjs/common';
import { APP_GUARD } from '@nestjs/core';
import { LocalGuard } from '../local.guard.js';
import { BooksController } from './books.controller.js';
import { Books } from './books.js';
import { CrowdService } from './crowd.service.js';
import { FaultService } from './fault.service.js';
import { JobController } from './job.controller.js';
import { JobService } from './job.service.js';
import { NewsController } from './news.controller.js';
import { News } from './news.js';
import { Parts } from './parts.js';
import { SaleService } from './sale.service.js';
import { StageController } from './stage.controller.js';

/** The page and its buttons, the buyers, the stock and the events. A shop runs without any of it. */
@Module({
  controllers: [StageController, BooksController, NewsController, JobController],
  providers: [SaleService, CrowdService, FaultService, JobService, Books, { provide: APP_GUARD, useClass: LocalGuard }],
})
export class StageModule {
  static for(parts: Parts, news: News): DynamicModule {
    const providers = [
      { provide: Parts, useValue: parts },
      { provide: News, useValue: news },
    ];
    return { module: StageModule, providers };
  }
}
