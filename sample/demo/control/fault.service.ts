import { setTimeout as sleep } from 'node:timers/promises';
import { ConflictException, Injectable } from '@nestjs/common';
import { filter, firstValueFrom, timeout } from 'rxjs';
import type { Fault, Visit } from './shop-event.js';
import type { ShopChild } from '../launcher/shop-child.js';
import { EventFeed, type FeedEvent } from './event-feed.js';
import { Processes } from './processes.js';

/** How long Redis stays frozen. This is longer than a lease. */
const FROZEN_MS = 5_000;
/** How long the buyer keeps paying after a restart of Redis. This is longer than the grace period. */
const AFTER_RESTART_MS = 3_000;
const EVENT_TIMEOUT_MS = 20_000;
/** How long the slow buyer pays. This gives a visitor time to open the dashboard and force the release. */
const SLOW_MS = 60_000;
/** The fault happens after this many items are sold: in the middle of the sale. */
const SOLD_BEFORE = 3;

/** Disturbs a sale while a buyer pays, and repairs what it broke. */
@Injectable()
export class FaultService {
  private readonly injectors: Record<Fault, (shop: ShopChild, buyer: number) => Promise<unknown>> = {
    'slow-buyer': (shop, buyer) => this.slowDown(shop, buyer),
    'kill-shop': (shop) => shop.kill(),
    'freeze-shop': (shop) => this.freezeShop(shop),
    'restart-redis': () => this.restartRedis(),
    'freeze-redis': () => this.freezeRedis(),
  };

  constructor(
    private readonly feed: EventFeed,
    private readonly processes: Processes,
  ) {}

  /** The faults that cannot be injected in this setup, each with the reason. */
  unavailableFaults(): Partial<Record<Fault, string>> {
    const { redis, redisUrl } = this.processes;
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
   * Injects the fault when a buyer starts to pay, and so holds the lock. That buyer's shop only continues afterwards.
   *
   * @returns a function that disarms the fault, and resolves when everything is repaired.
   */
  arm(fault: Fault): () => Promise<unknown> {
    const reason = this.unavailableFaults()[fault];
    if (reason !== undefined) throw new ConflictException(reason);
    let sold = 0;
    let recovered: Promise<unknown> | undefined;
    const watch = this.feed.live.subscribe((event) => {
      if (event.type === 'ledger') ({ sold } = event.ledger);
      if (event.type !== 'charging' || sold < SOLD_BEFORE || recovered !== undefined) return;
      recovered = this.inject(fault, event);
    });
    return () => {
      watch.unsubscribe();
      return Promise.resolve(recovered);
    };
  }

  private async inject(fault: Fault, { shop: name, buyer }: Visit): Promise<void> {
    const shop = this.processes.shops.find((each) => each.name === name) as ShopChild;
    const recovered = this.injectors[fault](shop, buyer);
    await Promise.resolve(); // Lets all subscribers get the `charging` event before the `broken` event.
    await this.feed.report({ type: 'broken', fault, shop: name, buyer });
    await recovered;
  }

  /**
   * The bank takes a minute with this buyer, who keeps the lock meanwhile. If an operator forces the release, the
   * payment ends as soon as the shop was notified and the next buyer pays. Then the write is late.
   */
  private async slowDown(shop: ShopChild, buyer: number): Promise<void> {
    const isLost = (event: FeedEvent): boolean =>
      (event.type === 'lost' && event.shop === shop.name) ||
      (event.type === 'process' && event.name === shop.name && event.state === 'down');
    const isNext = (event: FeedEvent): boolean => event.type === 'charging' && event.buyer !== buyer;
    const end = Promise.all([this.until(isLost, SLOW_MS), this.until(isNext, SLOW_MS)]);
    this.feed.delayReporter(end);
    await end;
  }

  /** Freezes the shop until another shop has sold something. By then the frozen shop's lease has expired. */
  private async freezeShop(shop: ShopChild): Promise<void> {
    const resume = shop.freeze();
    await this.until((event) => event.type === 'ledger' && event.ledger.lastOrders[0]?.shop !== shop.name);
    resume();
  }

  /** Delays this buyer's payment until Redis grants locks again, which shows that the buyer has kept the lock. */
  private async restartRedis(): Promise<void> {
    const settled = this.redis.restart().then(() => sleep(AFTER_RESTART_MS));
    this.feed.delayReporter(settled);
    await settled;
  }

  private async freezeRedis(): Promise<void> {
    const resume = this.redis.freeze();
    await sleep(FROZEN_MS);
    resume();
  }

  private async until(matches: (event: FeedEvent) => boolean, timeoutMs = EVENT_TIMEOUT_MS): Promise<void> {
    await firstValueFrom(this.feed.live.pipe(filter(matches), timeout({ first: timeoutMs }))).catch(() => undefined);
  }

  private get redis(): NonNullable<Processes['redis']> {
    if (this.processes.redis === undefined) throw new Error('The sample has no Redis of its own.');
    return this.processes.redis;
  }
}
