// What the log and the dashboard say while callers give up, in incidents and in healthy apps.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { CronJob } from 'cron';
import { RedisLockService, type LockOptions } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { LockTestControl, LockTestServer, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { Dashboard } from '../../../../lib/ops/dashboard/dashboard.js';
import { RecordingLogger } from '../../../support/recording-logger.js';
import { startModule } from '../../../support/start-module.js';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const KEY = 'order:42';
const WAITS = { wait: 2 * SECOND };

const QUIET = { logged: [], stuck: [], givenUp: [] };
const NAMED = { ...QUIET, givenUp: [KEY] };
const STUCK = { ...QUIET, logged: [KEY], stuck: [KEY] };

const pass = (ms: number): Promise<void> => jest.advanceTimersByTimeAsync(ms);
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
const hang = (): Promise<void> => new Promise(() => {});

let log: RecordingLogger;
let dashboard: Dashboard;
let control: LockTestControl;
/** The tests read the dashboard of `locks`. `other` stands for a second process. */
let locks: RedisLockService;
let other: RedisLockService;

beforeEach(async () => {
  jest.useFakeTimers({ now: new Date('2030-01-01T12:00:00Z') });
  log = new RecordingLogger();
  const options = { server: new LockTestServer(), shutdownGrace: 0 };
  const page = RedisLockDashboardModule.forRoot({ guards: [{ canActivate: () => true }] });

  other = (await startModule({ imports: [RedisLockTestingModule.forRoot(options)] }, log)).get(RedisLockService);
  const app = await startModule({ imports: [RedisLockTestingModule.forRoot(options), page] }, log);
  [locks, dashboard, control] = [app.get(RedisLockService), app.get(Dashboard), app.get(LockTestControl)];
});

afterEach(() => void jest.useRealTimers());

function call(options: LockOptions = WAITS, work: () => unknown = () => undefined, key: string | string[] = KEY): void {
  locks.withLock(key, options, work).catch(() => undefined);
}

async function eachSecond(seconds: number, step: () => void = call): Promise<void> {
  for (let second = 0; second < seconds; second += 1) {
    step();
    await pass(SECOND);
  }
}

const warnings = (): string[] => log.at('warn').filter((line) => line.includes('#a-lock-is-stuck'));

async function alarms() {
  const { contention } = await dashboard.snapshot({ filter: 'another key', hidesTicks: true });
  return {
    logged: warnings().map((line) => /"(.*?)"/u.exec(line)?.[1]),
    stuck: contention.stuck,
    givenUp: contention.givenUp.map(({ key }) => key),
  };
}

async function hangIn(holder: RedisLockService, options: LockOptions = {}, key = KEY): Promise<void> {
  holder.withLock(key, options, hang).catch(() => undefined);
  await pass(0);
}

describe.each([
  ['the same process', () => locks],
  ['another process', () => other],
])('with the holder in %s,', (_, holder) => {
  it.each<[string, () => Promise<unknown>]>([
    ['work that hangs', () => hangIn(holder())],
    ['an acquire() without a release()', () => holder().acquire(KEY)],
    ['a ticket that nobody takes', () => holder().withLock(KEY, (lock) => lock.handOff(10 * MINUTE))],
  ])('%s is logged once, and is on the dashboard until the key is free', async (_incident, begin) => {
    const kept = await begin();
    await eachSecond(120);
    expect(await alarms()).toEqual(STUCK);

    await locks.forceRelease(KEY);
    await pass(5 * SECOND);
    expect(await alarms()).toEqual({ ...NAMED, logged: [KEY] });

    await pass(10 * MINUTE);
    expect([await alarms(), kept]).toEqual([{ ...QUIET, logged: [KEY] }, kept]);
  });

  it.each<[string, () => void]>([
    ['wait for just a second', () => call({ wait: SECOND })],
    ['want several keys', () => call(WAITS, undefined, ['account:1', KEY, 'stock'])],
    ['have a short minHold', () => call({ ...WAITS, minHold: SECOND })],
    [
      'are cancelled before their wait ends',
      () => {
        const client = new AbortController();
        call({ wait: MINUTE, signal: client.signal });
        setTimeout(() => client.abort(), 2 * SECOND);
      },
    ],
  ])('a hang shows if its callers %s', async (_callers, step) => {
    await hangIn(holder());
    await eachSecond(40, step);
    expect(await alarms()).toEqual(STUCK);
  });

  it('a hang under a long minHold shows', async () => {
    const options = { ...WAITS, minHold: 5 * MINUTE };
    await hangIn(holder(), options);
    await eachSecond(40, () => call(options));
    expect(await alarms()).toEqual(STUCK);
  });

  it('leaked permits show', async () => {
    for (let permit = 0; permit < 3; permit += 1) await hangIn(holder(), { permits: 3 });
    await eachSecond(40, () => call({ ...WAITS, permits: 3 }));
    expect(await alarms()).toEqual(STUCK);
  });

  it.each<[string, LockOptions]>([
    ['try once', { wait: 0 }],
    ['wait for a moment', { wait: 200 }],
    ['wait without a limit', { wait: Infinity }],
  ])('a long import raises no alarm if its callers %s', async (_callers, options) => {
    await hangIn(holder());
    await eachSecond(120, () => call(options));
    expect(await alarms()).toEqual(QUIET);
  });

  it('a long import is only named if a few callers give up', async () => {
    await hangIn(holder());
    for (let caller = 0; caller < 4; caller += 1) await eachSecond(1).then(() => pass(MINUTE));
    expect(await alarms()).toEqual(NAMED);
  });

  it.each([1, 3])('minHold as a limit with %i permits raises no alarm, although callers wait', async (permits) => {
    const options = { ...WAITS, minHold: 5 * MINUTE, permits };
    for (let used = 0; used < permits; used += 1) await holder().withLock(KEY, options, () => undefined);
    await eachSecond(120, () => call(options));
    expect(await alarms()).toEqual(QUIET);
  });
});

it('the warning says how many callers gave up', async () => {
  await hangIn(other);
  await eachSecond(7);
  await pass(MINUTE);
  await eachSecond(1).then(() => pass(MINUTE));
  expect(warnings()).toEqual([expect.stringContaining(' 8 callers')]);
});

it('give-ups in another process show, and add up with those of this one', async () => {
  await hangIn(other);
  await pass(MINUTE);
  await eachSecond(4, () => void other.tryAcquire(KEY, WAITS));
  await pass(5 * SECOND);
  expect(await alarms()).toEqual(NAMED);

  await eachSecond(1).then(() => pass(5 * SECOND));
  expect(await alarms()).toEqual(STUCK);
});

it('a key that another program has left behind shows too', async () => {
  control.busy(KEY);
  await eachSecond(40);
  expect(await alarms()).toEqual(STUCK);
});

it('a key is logged again if it gets stuck again', async () => {
  for (let incident = 0; incident < 2; incident += 1) {
    await hangIn(other);
    await eachSecond(40);
    await locks.forceRelease(KEY);
    await eachSecond(1);
  }
  expect(warnings()).toHaveLength(2);
});

describe('the dashboard names the key, without an alarm,', () => {
  it('if it is too coarse', async () => {
    await eachSecond(120, () => [1, 2, 3].forEach(() => call(WAITS, () => sleep(700))));
    expect(await alarms()).toEqual(NAMED);
  });

  it('if two calls lock in opposite orders', async () => {
    const lockBoth = (first: string, second: string): void =>
      call(WAITS, () => sleep(100).then(() => locks.withLock(second, WAITS, () => undefined)), first);
    for (let round = 0; round < 20; round += 1) {
      lockBoth('account:1', KEY);
      lockBoth(KEY, 'account:1');
      await pass(5 * SECOND);
    }
    expect(await alarms()).toEqual({ ...QUIET, givenUp: expect.arrayContaining([KEY]) });
  });

  it('if a burst of callers meets one slow holder', async () => {
    void other.withLock(KEY, () => sleep(8 * SECOND));
    await eachSecond(7, () => Array.from({ length: 50 }, () => call()));
    expect(await alarms()).toEqual(NAMED);
  });

  it('if the callers gave up on an earlier holder', async () => {
    void other.withLock(KEY, () => sleep(9 * SECOND));
    await eachSecond(7);
    await hangIn(other);
    await pass(MINUTE);
    expect(await alarms()).toEqual(NAMED);
  });

  it('if the key was free between two short holds', async () => {
    for (const callers of [4, 1, 4]) {
      void other.withLock(KEY, () => sleep(3 * SECOND));
      await eachSecond(1, () => Array.from({ length: callers }, () => call()));
      await pass(40 * SECOND);
    }
    expect(await alarms()).toEqual(NAMED);
  });

  it('if long holders in another process take turns, and a few callers give up on each', async () => {
    for (let holder = 0; holder < 4; holder += 1) void other.withLock(KEY, { wait: Infinity }, () => sleep(MINUTE));
    for (let caller = 0; caller < 11; caller += 1) await eachSecond(1).then(() => pass(19 * SECOND));
    expect(await alarms()).toEqual(NAMED);
  });

  it('if all permits are used for slow work', async () => {
    const options = { ...WAITS, permits: 2 };
    await eachSecond(130, () => call(options, () => sleep(25 * SECOND)));
    expect(await alarms()).toEqual(NAMED);
  });

  it('if one caller loses to another process each hour', async () => {
    for (let hour = 0; hour < 6; hour += 1) {
      await pass(60 * MINUTE);
      void other.withLock(KEY, () => sleep(MINUTE));
      await eachSecond(1).then(() => pass(20 * SECOND));
    }
    expect(await alarms()).toEqual(NAMED);
  });
});

describe('nothing shows', () => {
  it('for a hot key that serves everybody', async () => {
    await eachSecond(60, () => Array.from({ length: 9 }, () => call(WAITS, () => sleep(100))));
    expect(await alarms()).toEqual(QUIET);
  });

  it('for standbys of a leader, which come and go', async () => {
    void other.lead(KEY, ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve)));
    await eachSecond(60, () => {
      const stop = new AbortController();
      void locks.lead(KEY, { signal: stop.signal }, hang);
      setTimeout(() => stop.abort(), 2 * SECOND);
    });
    expect(await alarms()).toEqual(QUIET);
  });

  it('for a job whose ticks wait for a long run', async () => {
    for (const replica of [other, locks]) {
      replica.addJob('import', new CronJob('* * * * *', () => {}), { catchUp: 10 * MINUTE }, () => sleep(3 * MINUTE));
    }
    await pass(10 * MINUTE);
    expect(await alarms()).toEqual(QUIET);
  });

  it('while Redis is down, which has its own alarms', async () => {
    control.fail();
    await eachSecond(60);
    control.recover();
    expect(await alarms()).toEqual(QUIET);
  });
});
