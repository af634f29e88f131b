import { Injectable } from '@nestjs/common';
import { concat, defer, from, Subject, type Observable } from 'rxjs';
import type { ShopEvent } from './shop-event.js';

/** An event, with its time in milliseconds since the epoch. */
export type NewsItem = ShopEvent & { readonly at: number };

/** All events in one order. Keeps the last sale of each kind, for pages that are opened later. */
@Injectable()
export class News {
  readonly live = new Subject<NewsItem>();
  private readonly sales = new Map<boolean, NewsItem[]>();
  private readonly parts = new Map<string, NewsItem>();
  private job: NewsItem[] = [];
  private current: NewsItem[] | undefined;
  private detained: Promise<unknown> | undefined;

  /** The events of the last sales, the state of each process and of the job, and then all events as they happen. */
  readonly all: Observable<NewsItem> = defer(() =>
    concat(from([...[...this.sales.values()].flat(), ...this.parts.values(), ...this.job]), this.live),
  );

  /** Subscribers of `live` get the event before the process that reports it continues. */
  async report(event: ShopEvent): Promise<void> {
    const item = { ...event, at: Date.now() };
    this.remember(item);
    this.live.next(item);
    const { detained } = this;
    this.detained = undefined;
    await detained;
  }

  /** For subscribers of `live`: the process that reports the current event has to wait for `end`. */
  detain(end: Promise<unknown>): void {
    this.detained = end;
  }

  get isSaleOpen(): boolean {
    return this.current !== undefined;
  }

  isUp(part: string): boolean {
    const item = this.parts.get(part);
    return item?.type === 'part' && item.state === 'up';
  }

  /** Ends the event streams of the pages, and lets all processes continue. */
  end(): void {
    this.live.complete();
  }

  private remember(item: NewsItem): void {
    // Each of these events has the whole state of the job, and belongs to no sale.
    if (item.type === 'job') {
      this.job = [item];
      return;
    }

    if (item.type === 'part') this.parts.set(item.name, item);
    if (item.type === 'opened') {
      this.current = [];
      this.sales.delete(item.withLock);
      this.sales.set(item.withLock, this.current);
    }
    this.current?.push(item);
    if (item.type === 'closed') this.current = undefined;
  }
}
