import { beforeAll, beforeEach, expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { CommandBus, CommandHandler, CqrsModule } from '@nestjs/cqrs';
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter';
import { Cron, Interval, ScheduleModule, SchedulerRegistry } from '@nestjs/schedule';
import { RedisLockService, WithLock, type WithLockOptions } from 'nestjs-redis-lock';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';

/** The longest timer. Only the test fires it. */
const NEVER_MS = 2 ** 31 - 1;
const OPTIONS: WithLockOptions = { wait: 0, onBusy: 'skip' };

/** The keys under which the methods ran. */
let ran: (string | undefined)[];

@Injectable()
class Jobs {
  constructor(private readonly locks: RedisLockService) {}

  @Cron(DISTANT_PATTERN, { name: 'cron', waitForCompletion: true })
  @WithLock('order:7', OPTIONS)
  async byCron(): Promise<void> {
    ran.push(this.locks.current()?.key);
  }

  @WithLock('order:7', OPTIONS)
  @Interval('interval', NEVER_MS)
  async byInterval(): Promise<void> {
    ran.push(this.locks.current()?.key);
  }

  @WithLock('order:{0.id}', OPTIONS)
  @OnEvent('paid')
  async onPaid(_order: { id: number }): Promise<void> {
    ran.push(this.locks.current()?.key);
  }
}

class Pay {
  constructor(readonly id: number) {}
}

@CommandHandler(Pay)
class PayHandler {
  constructor(private readonly locks: RedisLockService) {}

  @WithLock('order:{0.id}', OPTIONS)
  async execute(_command: Pay): Promise<void> {
    ran.push(this.locks.current()?.key);
  }
}

let nest: NestContext;

beforeAll(async () => {
  const imports = [ScheduleModule.forRoot(), EventEmitterModule.forRoot(), CqrsModule.forRoot()];
  nest = await startContext({ imports, providers: [Jobs, PayHandler] });
});
beforeEach(() => {
  ran = [];
});

const registry = (): SchedulerRegistry => nest.app.get(SchedulerRegistry);

it.each<[string, () => unknown]>([
  ['@Cron()', () => registry().getCronJob('cron').fireOnTick()],
  // `_onTimeout()` is the internal callback of a Node timer.
  ['@Interval()', () => registry().getInterval<{ _onTimeout(): Promise<unknown> }>('interval')._onTimeout()],
  ['@OnEvent()', () => nest.app.get(EventEmitter2).emitAsync('paid', { id: 7 })],
  ['@CommandHandler()', () => nest.app.get(CommandBus).execute(new Pay(7))],
])('a method with %s is locked, and skipped if its lock is taken', async (_, call) => {
  const lock = await nest.locks.acquire('order:7');
  await call();
  await lock.release();
  expect(ran).toEqual([]);
  await call();
  expect(ran).toEqual(['order:7']);
  expect(nest.log.at('warn', 'error')).toEqual([]);
});
