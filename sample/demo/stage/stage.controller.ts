import { Controller, HttpCode, Param, ParseEnumPipe, Post, Sse, type MessageEvent } from '@nestjs/common';
import { concat, defer, map, of, type Observable } from 'rxjs';
import type { Fault } from './shop-event.js';
import { FaultService } from './fault.service.js';
import { News } from './news.js';
import { OFFER } from './offer.js';
import { Parts } from './parts.js';
import { SaleService } from './sale.service.js';

const FAULTS: Readonly<Record<Fault, Fault>> = {
  'slow-buyer': 'slow-buyer',
  'kill-shop': 'kill-shop',
  'freeze-shop': 'freeze-shop',
  'restart-redis': 'restart-redis',
  'freeze-redis': 'freeze-redis',
};

/** The requests of the page. */
@Controller()
export class StageController {
  constructor(
    private readonly sales: SaleService,
    private readonly faults: FaultService,
    private readonly news: News,
    private readonly parts: Parts,
  ) {}

  @Post('sales')
  @HttpCode(204)
  sell(): Promise<void> {
    return this.sales.open(false);
  }

  @Post('sales/locked')
  @HttpCode(204)
  sellLocked(): Promise<void> {
    return this.sales.open(true);
  }

  @Post('sales/locked/:fault')
  @HttpCode(204)
  sellBroken(@Param('fault', new ParseEnumPipe(FAULTS)) fault: Fault): Promise<void> {
    return this.sales.open(true, fault);
  }

  /** The setting of the sample, all earlier events, and then new ones. A reconnect starts from the beginning. */
  @Sse('events')
  events(): Observable<MessageEvent> {
    const { shops, redisUrl } = this.parts;
    const scene = defer(() =>
      of({
        type: 'scene',
        ...OFFER,
        shops: shops.map(({ name }) => name),
        inMemory: redisUrl === undefined,
        obstacles: this.faults.obstacles(),
      }),
    );
    return concat(scene, this.news.all).pipe(map((data) => ({ data })));
  }
}
