import { Injectable, type OnApplicationBootstrap } from '@nestjs/common';
import { RedisLockService } from 'nestjs-redis-lock';

/** A connection that only one process may have. */
export abstract class Feed {
  /** Runs until the signal aborts, and then returns: the process is no longer the leader, or is shutting down. */
  abstract run(signal: AbortSignal, fencingToken: number): Promise<void>;
}

@Injectable()
export class PriceFeed implements OnApplicationBootstrap {
  constructor(
    private readonly locks: RedisLockService,
    private readonly feed: Feed,
  ) {}

  onApplicationBootstrap() {
    // Not awaited: it only resolves at shutdown, so the app would never start.
    void this.locks.lead('feed', { ttl: 10_000 }, ({ signal, fencingToken }) => this.feed.run(signal, fencingToken));
  }
}
