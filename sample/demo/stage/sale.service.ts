import { ConflictException, Injectable } from '@nestjs/common';
import type { Fault } from './shop-event.js';
import { Books } from './books.js';
import { CrowdService } from './crowd.service.js';
import { FaultService } from './fault.service.js';
import { JobService } from './job.service.js';
import { News } from './news.js';
import { OFFER } from './offer.js';

@Injectable()
export class SaleService {
  constructor(
    private readonly books: Books,
    private readonly crowd: CrowdService,
    private readonly faults: FaultService,
    private readonly job: JobService,
    private readonly news: News,
  ) {}

  /** Runs one sale at a time: the delivery, all buyers, and the repair of what broke. */
  async open(withLock: boolean, fault?: Fault): Promise<void> {
    if (this.news.isSaleOpen) throw new ConflictException('Another sale is still running.');
    if (this.job.isKilling) throw new ConflictException('A shop is being killed. Wait until it is back.');
    const heal = fault && this.faults.arm(fault);
    await this.news.report({ type: 'opened', withLock, fault });
    try {
      this.books.clear(OFFER.itemId);
      await this.crowd.deliver();
      await this.crowd.buy(withLock);
    } finally {
      await heal?.();
      await this.news.report({ type: 'closed' });
    }
  }
}
