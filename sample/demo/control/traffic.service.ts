import { randomUUID } from 'node:crypto';
import { Injectable, ServiceUnavailableException } from '@nestjs/common';
import type { ShopChild } from '../launcher/shop-child.js';
import { EventFeed } from './event-feed.js';
import { OFFER } from './offer.js';
import { Processes } from './processes.js';
import type { Outcome } from './shop-event.js';

/** The outcome of an order, by the HTTP status of the shop's response. */
const OUTCOMES: Partial<Record<number, Outcome>> = { 201: 'sold', 409: 'busy', 410: 'sold out', 412: 'too late' };

/** Sends a delivery, and then all buyers at the same time, as HTTP requests to the processes of the shop. */
@Injectable()
export class TrafficService {
  constructor(
    private readonly feed: EventFeed,
    private readonly processes: Processes,
  ) {}

  /** Sends the same delivery to every shop process. Only one of them adds it to the stock. */
  async deliver(): Promise<void> {
    const delivery = { id: randomUUID(), amount: OFFER.pieces };
    const notify = async (shop: ShopChild): Promise<void> => {
      const { status, text } = await post(shop, `/items/${OFFER.itemId}/deliveries`, delivery);
      if (status !== 201) throw new Error(`${shop.name} answered ${status}.`);
      await this.feed.report({ type: 'delivery', shop: shop.name, isUnloaded: text === 'true' });
    };
    const answers = await Promise.allSettled(this.processes.shops.map(notify));
    if (!answers.some(({ status }) => status === 'fulfilled'))
      throw new ServiceUnavailableException('No shop could take the delivery. Is Redis running?');
  }

  /** Resolves when the last buyer has left. */
  async buy(withLock: boolean): Promise<void> {
    const path = `/items/${OFFER.itemId}/orders${withLock ? '/locked' : ''}`;
    const { shops } = this.processes;
    const buyers = Array.from({ length: OFFER.buyers }, (_, index) => index + 1);
    await Promise.all(buyers.map((buyer) => this.order(shops[buyer % shops.length] as ShopChild, path, buyer)));
  }

  private async order(shop: ShopChild, path: string, buyer: number): Promise<void> {
    const visit = { shop: shop.name, buyer };
    await this.feed.report({ type: 'arrived', ...visit });
    const outcome = await post(shop, path, { buyer }).then(
      ({ status }) => OUTCOMES[status] ?? 'failed',
      () => 'cut off' as const,
    );
    await this.feed.report({ type: 'left', ...visit, outcome });
  }
}

async function post(shop: ShopChild, path: string, body: object): Promise<{ status: number; text: string }> {
  const headers = { 'content-type': 'application/json' };
  const answer = await fetch((await shop.url) + path, { method: 'POST', headers, body: JSON.stringify(body) });
  return { status: answer.status, text: await answer.text() };
}
