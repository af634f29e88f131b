import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { Inject, Injectable } from '@nestjs/common';
import { RedisLockService, WithLock, type Lock } from 'nestjs-redis-lock';
import { collectGarbage } from '../../support/collect-garbage.js';
import { deferred } from '../../support/deferred.js';
import { startContext } from '../../support/nest-context.js';

const ROUNDS = 50;

@Injectable()
class Poller {
  constructor(@Inject(RedisLockService) private readonly locks: RedisLockService) {}

  withService(work: (lock: Lock) => void): Promise<void> {
    return this.locks.withLock('poll', work);
  }

  @WithLock('poll')
  async withDecorator(work: (lock: Lock) => void): Promise<void> {
    work(this.locks.current('poll')!);
  }
}

it.each(['withService', 'withDecorator'] as const)(
  'work that restarts itself under a lock does not keep its earlier locks in memory (%s)',
  async (method) => {
    const { app } = await startContext({ providers: [Poller] });
    const used: WeakRef<Lock>[] = [];
    const lastRound = deferred<Lock>();

    // Each round begins in the async context of the previous one, as after a timer that was set under the lock.
    const round = (): void => {
      const ended: Promise<void> = app.get(Poller)[method]((lock) => {
        used.push(new WeakRef(lock));
        if (used.length < ROUNDS) setImmediate(() => void ended.then(round));
        else void ended.then(() => lastRound.resolve(lock));
      });
    };
    round();
    const last = await lastRound.promise;
    await nextTurn();
    collectGarbage();

    expect(used.filter((lock) => lock.deref() !== undefined).length).toBeLessThan(ROUNDS / 2);
    expect(last.isHeld).toBe(false);
  },
);
