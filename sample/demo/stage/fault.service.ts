import { setTimeout as sleep } from 'node:timers/promises';
import { ConflictException, Injectable } from '@nestjs/common';
import { filter, firstValueFrom, timeout } from 'rxjs';
import type { Fault, Visit } from './shop-event.js';
import type { ShopChild } from '../launcher/shop-child.js';
import { News, type NewsItem } from './news.js';
import { Parts } from './parts.js';

/** Longer than a lease lasts. */
const FROZEN_MS = 5_000;
const EVENT_TIMEOUT_MS = 20_000;
/** Long enough to open the dashboard and force the release. */
const SLOW_MS = 60_000;
/** The fault happens after this many items are sold: in the middle of the sale. */
const SOLD_BEFORE = 3;

/** Disturbs a sale while a buyer pays, and repairs what it broke. */
@Injectable()
export class FaultService {
  private readonly acts: Record<Fault, (shop: ShopChild, buyer: number) => Promise<unknown>> = {
    'slow-buyer': (shop, buyer) => this.slowDown(shop, buyer),
    'kill-shop': (shop) => shop.kill(),
    'freeze-shop': (shop) => this.freezeShop(shop),
    'restart-redis': (_, buyer) => this.restartRedis(buyer),
    'freeze-redis': () => this.freezeRedis(),
  };

  constructor(
    private readonly news: News,
    private readonly parts: Parts,
  ) {}

  /** Why a fault is not available here. Available faults are missing. */
  obstacles(): Partial<Record<Fault, string>> {
    const { redis, redisUrl } = this.parts;
    const alone = 'This needs a second shop, and so Redis.';
    const none = 'This needs Redis.';
    if (redisUrl === undefined)
      return { 'kill-shop': alone, 'freeze-shop': alone, 'restart-redis': none, 'freeze-redis': none };
    const given =
      'This is your own Redis (REDIS_URL), so the sample leaves it alone. Unset REDIS_URL, and the sample starts one that it can break.';
    const cannotFreeze = process.platform === 'win32' && 'Windows cannot freeze a process: it has no SIGSTOP.';
    return {
      ...(cannotFreeze && { 'freeze-shop': cannotFreeze, 'freeze-redis': cannotFreeze }),
      ...(redis === undefined && { 'restart-redis': given, 'freeze-redis': given }),
    };
  }

  /**
   * Waits for a buyer who pays, and so holds the lock. The fault happens before the shop of that buyer continues.
   *
   * @returns a function that disarms the fault, and resolves when everything is repaired.
   */
  arm(fault: Fault): () => Promise<unknown> {
    const obstacle = this.obstacles()[fault];
    if (obstacle !== undefined) throw new ConflictException(obstacle);
    let sold = 0;
    let healed: Promise<unknown> | undefined;
    const watch = this.news.live.subscribe((event) => {
      if (event.type === 'books') ({ sold } = event.ledger);
      if (event.type !== 'charging' || sold < SOLD_BEFORE || healed !== undefined) return;
      healed = this.strike(fault, event);
    });
    return () => {
      watch.unsubscribe();
      return Promise.resolve(healed);
    };
  }

  private async strike(fault: Fault, { shop: name, buyer }: Visit): Promise<void> {
    const shop = this.parts.shops.find((each) => each.name === name) as ShopChild;
    const healed = this.acts[fault](shop, buyer);
    await Promise.resolve(); // The event of the payment comes first.
    await this.news.report({ type: 'broken', fault, shop: name, buyer });
    await healed;
  }

  /**
   * The bank takes a minute with this buyer, who keeps the lock meanwhile. If an operator forces the release, the
   * payment ends as soon as the shop was notified and the next buyer pays. Then the write is late.
   */
  private async slowDown(shop: ShopChild, buyer: number): Promise<void> {
    const isLost = (event: NewsItem): boolean =>
      (event.type === 'lost' && event.shop === shop.name) ||
      (event.type === 'part' && event.name === shop.name && event.state === 'down');
    const isNext = (event: NewsItem): boolean => event.type === 'charging' && event.buyer !== buyer;
    const end = Promise.all([this.until(isLost, SLOW_MS), this.until(isNext, SLOW_MS)]);
    this.news.detain(end);
    await end;
  }

  /** Until another shop has sold something. Then its lease has expired, and its write is late. */
  private async freezeShop(shop: ShopChild): Promise<void> {
    const resume = shop.freeze();
    await this.until((event) => event.type === 'books' && event.ledger.lastOrders[0]?.shop !== shop.name);
    resume();
  }

  /** The payment takes until another buyer pays: the new Redis has no record of the first buyer's lock. */
  private async restartRedis(buyer: number): Promise<void> {
    this.news.detain(this.until((event) => event.type === 'charging' && event.buyer !== buyer));
    await this.redis.restart();
  }

  private async freezeRedis(): Promise<void> {
    const resume = this.redis.freeze();
    await sleep(FROZEN_MS);
    resume();
  }

  private async until(isIt: (event: NewsItem) => boolean, timeoutMs = EVENT_TIMEOUT_MS): Promise<void> {
    await firstValueFrom(this.news.live.pipe(filter(isIt), timeout({ first: timeoutMs }))).catch(() => undefined);
  }

  private get redis(): NonNullable<Parts['redis']> {
    if (this.parts.redis === undefined) throw new Error('The sample has no Redis of its own.');
    return this.parts.redis;
  }
}
