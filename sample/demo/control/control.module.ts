import { Module, type DynamicModule } from '@nestjs/common';
import { APP_GUARD } from '@nestjs/core';
import { LocalGuard } from '../local.guard.js';
import { InventoryController } from './inventory.controller.js';
import { Inventory } from './inventory.js';
import { TrafficService } from './traffic.service.js';
import { FaultService } from './fault.service.js';
import { JobController } from './job.controller.js';
import { JobService } from './job.service.js';
import { EventFeedController } from './event-feed.controller.js';
import { EventFeed } from './event-feed.js';
import { Processes } from './processes.js';
import { SaleService } from './sale.service.js';
import { PageController } from './page.controller.js';

/** The control server: it serves the page, simulates buyers and faults, and keeps the stock and the event feed. */
@Module({
  controllers: [PageController, InventoryController, EventFeedController, JobController],
  providers: [
    SaleService,
    TrafficService,
    FaultService,
    JobService,
    Inventory,
    { provide: APP_GUARD, useClass: LocalGuard },
  ],
})
export class ControlModule {
  static for(processes: Processes, feed: EventFeed): DynamicModule {
    const providers = [
      { provide: Processes, useValue: processes },
      { provide: EventFeed, useValue: feed },
    ];
    return { module: ControlModule, providers };
  }
}
