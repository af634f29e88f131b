import { beforeEach, expect, it } from '@jest/globals';
import type { RedisLockService } from 'nestjs-redis-lock';
import { deferred } from '../../support/deferred.js';
import { leaveJobRecord } from '../../support/job-records.js';
import { grant, LEAST_ACL, PASSWORD, urlFor } from '../../support/least-acl.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { run, runJson, startLocks } from './run-command.js';

const HOUR = 3_600_000;

let server: RedisServer;
let env: object;
let locks: RedisLockService;

beforeEach(async () => {
  server = await startRedis();
  env = { REDIS_URL: server.url };
  locks = await startLocks({ connection: server.url });
});

it('jobs shows those in trouble first, with their errors, and exits with 1 only with --exit-code', async () => {
  await leaveJobRecord(locks, 'a-fine', { next: Date.now() + HOUR });
  expect(await run(['jobs', '--exit-code'], env)).toMatchObject({ code: 0 });

  const error = 'Error: \u001b[2J\u202edisk';
  await leaveJobRecord(locks, 'z-broken', { next: Date.now() + HOUR, state: 'failed', error });
  const { code, stdout } = await run(['jobs', '--limit', '1'], env);
  expect({ code, stdout }).toEqual({
    code: 0,
    stdout: expect.stringMatching(/z-broken +failed .*\[2J\\u202edisk\n$/u),
  });
  expect(stdout).not.toContain('\u001b');

  const codes = [[], ['z-broken'], ['a-fine'], ['unknown']].map((name) => run(['jobs', '--exit-code', ...name], env));
  expect((await Promise.all(codes)).map((result) => result.code)).toEqual([1, 1, 0, 1]);
});

it('jobs --exit-code exits with 1 if it finds no job, as with a wrong prefix', async () => {
  await leaveJobRecord(locks, 'a-fine', { next: Date.now() + HOUR });

  expect(await runJson(['jobs', '--exit-code', '--prefix', 'wrong:'], env)).toMatchObject({ code: 1, jobs: [] });
  expect(await runJson(['jobs', '--prefix', 'wrong:'], env)).toMatchObject({ code: 0, jobs: [] });
});

it('jobs names a missed tick, and --exit-code fails until the job has run again', async () => {
  const missedTick = new Date(Math.floor(Date.now() / HOUR) * HOUR - HOUR);
  await locks.runOnce('export', { due: missedTick }, () => undefined);

  const { jobs } = (await runJson(['jobs'], env)) as { jobs: [{ missedTick: string }] };
  expect(new Date(jobs[0].missedTick)).toEqual(missedTick);
  for (const name of [[], ['export']]) {
    const found = await run(['jobs', '--exit-code', ...name], env);
    expect(found).toMatchObject({ code: 1, stdout: expect.stringContaining(jobs[0].missedTick) });
  }

  await locks.runOnce('export', { due: new Date() }, () => undefined);
  expect(await runJson(['jobs', '--exit-code'], env)).toMatchObject({ code: 0, jobs: [{ missedTick: null }] });
});

it('jobs shows until when a job is paused, which is trouble only once it has missed a tick', async () => {
  await leaveJobRecord(locks, 'export', { next: Date.now() + HOUR, due: Date.now() - 2 * HOUR });
  await locks.withLock('export', { minHold: 24 * HOUR }, () => undefined);

  const { code, jobs } = (await runJson(['jobs', '--exit-code'], env)) as { code: 0; jobs: [{ pausedUntil: string }] };
  expect({ code, jobs }).toMatchObject({ code: 0, jobs: [{ status: 'paused', isInTrouble: false }] });
  expect(Math.round((Date.parse(jobs[0].pausedUntil) - Date.now()) / HOUR)).toBe(24);
  for (const args of [['jobs'], ['jobs', 'export'], ['inspect', 'export']]) {
    expect((await run(args, env)).stdout).toMatch(/paused until \d{4}-/u);
  }

  await locks.runOnce('export', { due: new Date() }, () => undefined);
  expect(await runJson(['jobs', '--exit-code'], env)).toMatchObject({ code: 1, jobs: [{ status: 'paused' }] });

  await run(['release', 'export', '--yes'], env);
  expect(await runJson(['jobs'], env)).toMatchObject({ jobs: [{ status: 'missed', pausedUntil: null }] });
});

it.each([
  ['may only read records', [], 'succeeded'],
  ['may also read locks', ['+pttl', '+zcard'], 'paused'],
])('jobs works for a user who %s', async (_, more, status) => {
  await leaveJobRecord(locks, 'export', { next: Date.now() + HOUR });
  await locks.withLock('export', { minHold: HOUR }, () => undefined);
  await grant(server, ['on', `>${PASSWORD}`, '~*', '+eval', '+evalsha', '+scan', '+get', '+time', ...more]);

  expect(await runJson(['jobs'], { REDIS_URL: urlFor(server) })).toMatchObject({ code: 0, jobs: [{ status }] });
});

it('jobs points to recordErrorMessage if a failed run has only the name of its error', async () => {
  await leaveJobRecord(locks, 'mail', { next: Date.now() + HOUR, state: 'failed', error: 'Error: refused' });
  expect((await run(['jobs'], env)).stdout).not.toContain('recordErrorMessage');

  await leaveJobRecord(locks, 'export', { next: Date.now() + HOUR, state: 'failed', error: 'Error' });
  for (const name of [[], ['export']])
    expect((await run(['jobs', ...name], env)).stdout).toContain('recordErrorMessage');
});

it('inspect takes the name of a job, and forget deletes its record', async () => {
  await leaveJobRecord(locks, 'export', { next: Date.now() + HOUR, state: 'failed', error: 'TypeError' });

  expect((await run(['inspect', 'export'], env)).stdout).toMatch(/Last run +failed\nError +TypeError\n/u);
  expect(await runJson(['inspect', 'export'], env)).toMatchObject({ code: 1, lock: null, job: { isInTrouble: true } });
  expect(await runJson(['forget', 'export'], env)).toEqual({ code: 0, outcome: 'forgotten' });
  expect(await runJson(['forget', 'export'], env)).toEqual({ code: 1, outcome: 'unknown' });
  expect(await locks.lastRun('export')).toBeNull();
});

it.each(['+del', '+del +pttl +set +time', '+del +@read', '+del +@read +time'])(
  'forget keeps the record if %s is not enough to leave a tombstone',
  async (rights) => {
    await locks.runOnce('export', { due: new Date(), minHold: HOUR }, () => undefined);
    await grant(server, ['on', `>${PASSWORD}`, '~*', '+eval', '+evalsha', ...rights.split(' ')]);

    const { code, stderr } = await run(['forget', 'export'], { REDIS_URL: urlFor(server) });
    expect(code).toBe(3);
    expect(stderr).toContain('NOPERM');
    expect(await locks.lastRun('export')).not.toBeNull();

    await grant(server, LEAST_ACL.server);
    expect(await runJson(['forget', 'export'], { REDIS_URL: urlFor(server) })).toMatchObject({ outcome: 'forgotten' });
  },
);

it('list hides tick keys unless they are asked for, and its JSON has them all', async () => {
  for (const name of ['a', 'b', 'c']) await locks.runOnce(name, { due: new Date(), minHold: HOUR }, () => 1);
  await locks.acquire('seat@2030-01-01T00:00:00.000Z');

  const { stdout, stderr } = await run(['list', '--limit', '1'], env);
  expect(stdout).toMatch(/^KEY.*\nseat@.* held .*\n\n1 held, 0 without a holder\.\nJob tick keys hidden: 3\./u);
  expect(stderr).toBe('');
  expect((await run(['list', '--ticks'], env)).stdout.match(/released tick/gu)).toHaveLength(3);
  expect((await runJson(['list'], env)).locks).toHaveLength(4);
});

it('list marks the lock of a job, and release explains the effect on that job, whose run is not repeated', async () => {
  const started = deferred();
  let runs = 0;
  const running = locks.runOnce('mail', { due: new Date(), catchUp: HOUR, onInterrupted: 'repeat' }, (lock) => {
    runs += 1;
    started.resolve();
    return new Promise((resolve) => {
      lock.signal.addEventListener('abort', resolve);
    });
  });
  await started.promise;

  expect((await run(['list'], env)).stdout).toMatch(/mail +held \(job\)/u);
  expect((await run(['release', 'mail', '--yes'], env)).stdout).toContain('interrupted and is not repeated');
  await running;
  expect(runs).toBe(1);
});
