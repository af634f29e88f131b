import { HEALTH_KEY } from '../../api/constants.js';
import { fullMessageOf } from '../../api/errors/full-message.js';
import { remedyFor } from '../../api/errors/remedies.js';
import type { RedisLockService } from '../../nest/service/redis-lock.service.js';
import { ListCache } from './list-cache.js';

/** Finds out whether this process can acquire locks, as the health check does. */
export class GrantCheck extends ListCache<object> {
  constructor(private readonly locks: RedisLockService) {
    super({});
  }

  /** Why it cannot, and what to do about that. Never rejects. */
  async problem(): Promise<string | undefined> {
    const { problem } = await this.snapshot();
    return problem;
  }

  protected override describe(failure: Error): string {
    return `${fullMessageOf(failure)} ${remedyFor(failure) ?? ''}`.trim();
  }

  protected async find(): Promise<object> {
    const { engine } = this.locks.internals;

    // The read shows the store whether its server refuses writes. If the read itself fails, so do the lists.
    await Promise.all([this.locks.inspect(HEALTH_KEY).catch(() => undefined), engine.checkQuarantine()]);
    await engine.checkGrants();
    return {};
  }
}
