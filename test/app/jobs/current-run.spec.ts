import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Controller, Get, Injectable } from '@nestjs/common';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { CurrentRun, LockLostError, OnOneReplica, type RunningJob } from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { deferred } from '../../support/deferred.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { startHttpApp } from '../../support/http-app.js';
import { HOUR, MINUTE, pass, REPEAT, startAtNight, THREE, YESTERDAY } from './support/fake-time.js';
import { NAME } from './support/fleet.js';

afterEach(() => void jest.useRealTimers());

describe('a run can read', () => {
  it('its tick, its attempt, and whether it is on schedule or catches up', async () => {
    const { fleet, seen, first } = await startAtNight(1, { options: REPEAT });
    await pass(HOUR);
    await first.app.close();

    await pass(26 * HOUR);
    const { work } = fleet;
    fleet.work = (lock, replica) => work(lock, replica) && new Promise(() => {});
    const second = await fleet.add();
    await pass(0);
    await second.app.close();
    await fleet.add();
    await pass(0);

    const due = new Date(THREE.getTime() + 24 * HOUR);
    expect(seen).toEqual([
      { due: THREE, attempt: 1, trigger: 'schedule' },
      { due, attempt: 1, trigger: 'catch-up' },
      { due, attempt: 2, trigger: 'catch-up' },
    ]);
  });

  it('currentRun() while Redis is down and after maxHold, but not after it has returned', async () => {
    const { fleet, first } = await startAtNight(1, { options: { maxHold: MINUTE } });
    const looks: (RunningJob | undefined)[] = [];
    const afterRun = deferred();
    const look = (): unknown => looks.push(first.locks.currentRun());
    fleet.work = async () => {
      first.app.get(LockTestControl).fail();
      await new Promise((resolve) => {
        setTimeout(resolve, 2 * MINUTE);
      });
      look();
      void afterRun.promise.then(look);
    };
    // The lost lease's cleanup has to end too, because its fake timers would keep the app from closing.
    await pass(HOUR + 10 * MINUTE);
    afterRun.resolve();
    await pass(0);

    expect(looks).toEqual([expect.objectContaining({ name: NAME, due: THREE }), undefined]);
    expect(looks[0]?.signal.reason).toBeInstanceOf(LockLostError);
  });

  it('its tick with passThrough, and the due of runNow()', async () => {
    const { seen, first } = await startAtNight(1, {}, () => RedisLockTestingModule.forRoot({ passThrough: true }));
    await pass(HOUR);

    expect(await first.locks.runNow(NAME, { due: YESTERDAY })).toEqual({ ran: true, result: 'done' });
    expect(seen).toEqual([
      { due: THREE, attempt: 1, trigger: 'schedule' },
      { due: YESTERDAY, attempt: 1, trigger: 'hand' },
    ]);
  });

  it("its tick if it runs without its lock, because of onBackendError: 'run'", async () => {
    const { seen, first } = await startAtNight(1, { options: { onBackendError: 'run' } });
    first.app.get(LockTestControl).fail();
    await pass(HOUR + MINUTE);

    expect(seen).toEqual([{ due: THREE, attempt: 1, trigger: 'schedule' }]);
  });

  it('its details from the second argument in runOnce(), and from @CurrentRun(), also in a route', async () => {
    @Controller()
    class Poll {
      @Get('poll')
      @Cron(DISTANT_PATTERN)
      @OnOneReplica(NAME)
      async run(@CurrentRun() run: RunningJob): Promise<string> {
        return `${run.name} by ${run.trigger}`;
      }
    }
    const { url, locks } = await startHttpApp({ imports: [ScheduleModule.forRoot()], controllers: [Poll] });
    const due = new Date();

    expect(await (await fetch(`${url}/poll`)).text()).toBe('export by hand');
    expect(await locks.runNow(NAME)).toEqual({ ran: true, result: 'export by hand' });
    expect(await locks.runOnce('other', { due }, (_, run) => run.due)).toEqual({ ran: true, result: due });
  });
});

describe('a value for the parameter of @CurrentRun()', () => {
  @Injectable()
  class Export {
    @Cron(DISTANT_PATTERN)
    @OnOneReplica(NAME)
    async run(@CurrentRun() run?: RunningJob, passesOn = false): Promise<Date | undefined> {
      return passesOn ? this.run(run) : run?.due;
    }
  }

  it('is replaced, with one warning, unless it is the current run', async () => {
    const { app, log } = await startHttpApp({ imports: [ScheduleModule.forRoot()], providers: [Export] });
    const job = app.get(Export);
    const warnings = (): string[] => log.at('warn').filter((line) => line.includes('runNow('));

    await job.run(undefined, true);
    expect(warnings()).toEqual([]);

    const ofYesterday = { due: YESTERDAY } as RunningJob;
    expect([await job.run(ofYesterday), await job.run(ofYesterday)]).not.toContainEqual(YESTERDAY);
    expect(warnings()).toEqual([expect.stringContaining('Export.run')]);
  });
});
