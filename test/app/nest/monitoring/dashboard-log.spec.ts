// The log attributes an action on the dashboard to the operator, and a call from the app to the app's code.
import { describe, expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { CronJob } from 'cron';
import { OnOneReplica, WithLock } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import type { DashboardData } from '../../../../lib/ops/dashboard/dashboard.js';
import { DISTANT_PATTERN } from '../../../support/distant-tick.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp } from '../../../support/http-app.js';

const HOUR_MS = 3_600_000;

const OF_OPERATOR = expect.stringMatching(/^(?!.*your code).*dashboard/u);
const OF_CODE = expect.stringMatching(/^(?!.*dashboard).*(?:your code|forceRelease\(\))/u);

@Injectable()
class Jobs {
  #hasCalledItself = false;

  @Cron(DISTANT_PATTERN, { timeZone: 'UTC' })
  @OnOneReplica('method')
  async run(): Promise<void> {}

  @Cron(DISTANT_PATTERN, { timeZone: 'UTC' })
  @OnOneReplica('recursive', { reentry: 'wait' })
  async callItself(): Promise<void> {
    if (this.#hasCalledItself) return;

    this.#hasCalledItself = true;
    await this.callItself();
  }

  @WithLock('order:{0}')
  async pay(_id: string): Promise<void> {}
}

async function start() {
  const guards = [{ canActivate: () => true }];
  const dashboard = RedisLockDashboardModule.forRoot({ guards, allowJobControl: true, allowForceRelease: true });
  const app = await startHttpApp({ imports: [ScheduleModule.forRoot(), dashboard], providers: [Jobs] });
  app.locks.addJob('added', new CronJob(DISTANT_PATTERN, () => undefined), {}, () => undefined);

  const press = async (button: string, body: object): Promise<string> => {
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
    return ((await (await fetch(`${app.url}/locks/${button}`, init)).json()) as { outcome: string }).outcome;
  };
  return { ...app, press };
}

describe.each(['method', 'added'])('a refused run of the job "%s"', (name) => {
  async function startPaused() {
    const app = await start();
    await app.locks.withLock(name, { minHold: HOUR_MS }, () => undefined);
    return app;
  }

  it.each([
    ['now', undefined],
    ['again', Date.now() - HOUR_MS],
  ])('is logged for the operator who wanted it to run %s', async (_, due) => {
    const { press, log } = await startPaused();

    await press('run', { name, due });
    await eventually(() => log.at('warn').some((line) => line.includes('dashboard')));
    expect(log.at('warn')).toEqual([OF_OPERATOR]);
  });

  it('is logged for the code that has called runNow()', async () => {
    const { locks, log } = await startPaused();

    await locks.runNow(name, { wait: 0 });
    expect(log.at('warn')).toEqual([OF_CODE]);
  });
});

it("a refused call within an operator's run is logged for the code", async () => {
  const { press, locks, log } = await start();

  await press('run', { name: 'recursive' });
  await eventually(async () => (await locks.lastRun('recursive'))?.state === 'succeeded');
  await eventually(async () => (await locks.inspect('recursive')) === null);
  expect(log.at('warn')).toEqual([OF_CODE]);
});

it('a forced release is logged once, for the operator or for the code', async () => {
  const { press, url, locks, log, takeAsStranger } = await start();
  const releases = (): string[] => log.at('log').filter((line) => line.includes('"invoice"'));

  await takeAsStranger('invoice');
  const { redis } = (await (await fetch(`${url}/locks/data`)).json()) as DashboardData;
  const row = redis.locks.find(({ key }) => key === 'invoice')!;
  expect(await press('release', row)).toBe('released');
  expect(releases()).toEqual([OF_OPERATOR]);

  await takeAsStranger('invoice');
  await locks.forceRelease('invoice');
  expect(releases()).toEqual([OF_OPERATOR, OF_CODE]);
});

it.each(['order:a b', 'order:{id}'])('releasing the key %s on the dashboard causes no key warning', async (key) => {
  const { press, log } = await start();

  expect(await press('release', { key, turn: '' })).toBe('free');
  expect(log.at('warn')).toEqual([]);
});
