import { once } from 'node:events';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { Injectable, type DynamicModule, type OnApplicationBootstrap, type OnModuleDestroy } from '@nestjs/common';
import type { TestingModule } from '@nestjs/testing';
import { LockClosedError, LockLostError, RedisLockModule, RedisLockService, type Lock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { deferred } from '../../../support/deferred.js';
import { eventually } from '../../../support/eventually.js';
import { RecordingLogger } from '../../../support/recording-logger.js';
import { startModule } from '../../../support/start-module.js';
import { rejection, watch } from '../../../support/watch.js';

/** Leads as long as the app runs, and delays the shutdown until its work has ended. */
@Injectable()
class Feed implements OnApplicationBootstrap, OnModuleDestroy {
  static led: Lock[] = [];
  #end: Promise<void> | undefined;

  constructor(private readonly locks: RedisLockService) {}

  onApplicationBootstrap(): void {
    this.#end = this.locks.lead('feed', async (lock) => {
      Feed.led.push(lock);
      await once(lock.signal, 'abort');
    });
  }

  onModuleDestroy(): Promise<void> | undefined {
    return this.#end;
  }
}

/** Longer than a test's time limit, so a shutdown that waits for the whole grace period fails the test. */
const shutdownGrace = 600_000;

describe.each<[string, () => DynamicModule]>([
  ["connection: 'memory:'", () => RedisLockModule.forRoot({ connection: 'memory:', shutdownGrace })],
  ['passThrough', () => RedisLockTestingModule.forRoot({ passThrough: true, shutdownGrace })],
])('lead() with %s', (_, imported) => {
  let log: RecordingLogger;
  let app: TestingModule;
  let locks: RedisLockService;

  beforeEach(async () => {
    log = new RecordingLogger();
    Feed.led = [];
    // Two candidates in one app. Nest closes their modules one after the other.
    const feature = { module: class FeatureModule {}, providers: [Feed] };
    app = await startModule({ imports: [feature, imported()], providers: [Feed] }, log);
    locks = app.get(RedisLockService);
    await eventually(() => Feed.led.length > 0);
  });

  it('ends before the other hooks of a shutdown, so they can wait for it', async () => {
    await app.close();
    expect(Feed.led.map(({ signal }) => signal.reason as unknown)).toEqual([expect.any(LockClosedError)]);
    expect(log.at('error')).toEqual([]);
    expect(await rejection(locks.lead('feed', () => undefined))).toMatchObject({ code: 'LOCK_CLOSED' });
  });

  it('stops by its signal, but a leader keeps the lock until its work has ended', async () => {
    const [waits, leads] = [new AbortController(), new AbortController()];
    const [reason, go, begun] = [new Error('enough'), deferred(), deferred<Lock>()];
    const waiting = locks.lead('feed', { signal: waits.signal }, () => undefined);
    const leading = watch(
      locks.lead('other', { signal: leads.signal }, async (lock) => {
        begun.resolve(lock);
        await go.promise;
      }),
    );
    const { signal } = await begun.promise;
    waits.abort(reason);
    leads.abort(reason);
    await waiting;
    expect([signal.reason, leading.state]).toEqual([reason, 'pending']);
    expect(await locks.tryAcquire('other')).toBeNull();
    go.resolve();
    await eventually(() => leading.state === 'fulfilled');
    expect(await (await locks.tryAcquire('other'))?.release()).toBe('released');
  });

  it('lets the callers of one app take turns', async () => {
    await locks.forceRelease('feed');
    await eventually(() => Feed.led.length > 1);
    const [first, second] = Feed.led;
    expect(first?.signal.reason).toBeInstanceOf(LockLostError);
    expect(second?.fencingToken).toBeGreaterThan(first?.fencingToken ?? Infinity);
  });
});
