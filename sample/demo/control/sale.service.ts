import { ConflictException, Injectable } from '@nestjs/common';
import type { Fault } from './shop-event.js';
import { Inventory } from './inventory.js';
import { TrafficService } from './traffic.service.js';
import { FaultService } from './fault.service.js';
import { JobService } from './job.service.js';
import { EventFeed } from './event-feed.js';
import { OFFER } from './offer.js';

@Injectable()
export class SaleService {
  constructor(
    private readonly inventory: Inventory,
    private readonly traffic: TrafficService,
    private readonly faults: FaultService,
    private readonly job: JobService,
    private readonly feed: EventFeed,
  ) {}

  /** Runs one sale at a time: the delivery, all buyers, and the repair of what broke. */
  async open(withLock: boolean, fault?: Fault): Promise<void> {
    if (this.feed.isSaleOpen) throw new ConflictException('Another sale is still running.');
    if (this.job.isKilling) throw new ConflictException('A shop is being killed. Wait until it is back.');
    const disarm = fault && this.faults.arm(fault);
    await this.feed.report({ type: 'opened', withLock, fault });
    try {
      this.inventory.clear(OFFER.itemId);
      await this.traffic.deliver();
      await this.traffic.buy(withLock);
    } finally {
      await disarm?.();
      await this.feed.report({ type: 'closed' });
    }
  }
}
