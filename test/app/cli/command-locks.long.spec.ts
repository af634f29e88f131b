import { beforeEach, describe, expect, it } from '@jest/globals';
import type { RedisLockService } from 'nestjs-redis-lock';
import { eventually } from '../../support/eventually.js';
import { leaveJobRecord } from '../../support/job-records.js';
import { grant, LEAST_ACL, urlFor } from '../../support/least-acl.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { runProgram } from '../../support/run-program.js';
import { uniqueKey } from '../../support/unique-key.js';
import { commandPath, resultOf, run, runJson, start, startLocks, untilAsked } from './run-command.js';

const LONG = { ttl: 3_600_000 };

let server: RedisServer;
let locks: RedisLockService;
let env: object;

beforeEach(async () => {
  server = await startRedis();
  locks = await startLocks({ connection: server.url });
  env = { REDIS_URL: server.url };
});

describe('list', () => {
  it('distinguishes held locks from released keys and ticks, hides foreign values, and says when the list is truncated', async () => {
    await locks.acquire('held', LONG);
    await (await locks.acquire('kept', { ...LONG, minHold: 600_000 })).release();
    await (await locks.acquire('job@timer', { ...LONG, minHold: 600_000, metadata: 'tick 5' })).release();
    await server.command('SET', 'lock:foreign', 'a secret');

    const { stdout, stderr } = await run(['list', '--ticks', '--limit', '4'], env);
    expect(stdout).toMatch(
      /foreign +held +another program .*never.*\nheld +held .*\njob@timer +released tick .*\nkept +released /u,
    );
    expect(stdout).not.toContain('secret');
    expect(stderr).toBe('');

    expect((await run(['list', '--ticks', '--limit', '3'], env)).stderr).toContain('truncated at 3 keys');
    expect(await runJson(['list', '--limit', '3'], env)).toMatchObject({ locks: { length: 3 }, isCut: true });
    expect(await runJson(['list', 'ke'], env)).toMatchObject({ locks: [{ key: 'kept' }] });
  });

  it('uses both prefixes and the database', async () => {
    const other = await startLocks({ connection: { port: server.port, db: 2, keyPrefix: 'app:' }, keyPrefix: 'l:' });
    await other.acquire('a', LONG);

    const args = ['list', '--url', `${server.url}/2`, '--prefix', 'l:', '--client-prefix', 'app:'];
    expect(await runJson(args, env)).toMatchObject({ locks: [{ key: 'a' }] });
  });

  it('prints no control characters or bidi marks, and accepts a key as it has printed it', async () => {
    await server.command('SET', 'lock:a\u202e\u009b', 'host:1:a#1 \u001b[2J\n\t\u2066');
    await server.command('SET', 'lock:a\\u202e\\u009b', 'host:2:a#1');
    await leaveJobRecord(locks, 'job\u202e\u0085', { next: Date.now() });

    for (const command of ['list', 'jobs']) {
      const { stdout } = await run([command], env);
      expect(stdout).toContain('\\u202e');
      expect(stdout.replaceAll('\n', '')).toMatch(/^[ -~]+$/u);
    }
    const listed = (await runJson(['list'], env)).locks as { key: string; holders: { pid: number }[] }[];
    expect(listed[1]).toMatchObject({
      key: 'a\\u202e\\u009b',
      holders: [{ metadata: '\\u001b[2J\\u000a\\u0009\\u2066' }],
    });
    for (const { key, holders } of listed) {
      expect(await runJson(['inspect', key], env)).toMatchObject({ lock: { key, holders } });
    }
  });

  it('ends quietly if its reader has closed the pipe', async () => {
    const child = start(process.execPath, [await commandPath(), 'list'], env);
    child.stdout.destroy();

    expect(await resultOf(child)).toMatchObject({ code: 0, stderr: '' });
  });

  it('names the permission that the least ACL lacks, with which release still works', async () => {
    await grant(server, LEAST_ACL.server);
    await locks.acquire('a', LONG);
    const least = { REDIS_URL: urlFor(server) };

    expect(await run(['list'], least)).toMatchObject({ code: 3, stderr: expect.stringContaining('+scan') });
    expect(await run(['release', 'a', '--yes'], least)).toMatchObject({ code: 0 });
  });
});

describe('release', () => {
  it.each([
    ['y\n', 0],
    ['\n', 4],
    ['\u0004', 4],
  ])('shows the holder and asks: the answer %j ends with code %i', async (keys, code) => {
    await locks.acquire('a', LONG);
    const answer = await untilAsked(['release', 'a'], env);

    expect(await answer(keys)).toMatchObject({ code, stdout: expect.stringContaining(`pid ${process.pid}`) });
    expect(await server.command('EXISTS', 'lock:a')).toBe(code === 0 ? 0 : 1);
  });

  it('refuses without a terminal and without --yes', async () => {
    await locks.acquire('a', LONG);

    expect(await run(['release', 'a'], env)).toMatchObject({ code: 2, stderr: expect.stringContaining('--yes') });
    expect(await server.command('EXISTS', 'lock:a')).toBe(1);
  });

  it('does not release the next caller of the same process', async () => {
    const first = await locks.acquire('a', LONG);
    const second = locks.acquire('a', { ...LONG, wait: 600_000 });
    const answer = await untilAsked(['release', 'a'], env);
    await first.release();
    await second;

    expect(await answer('y\n')).toMatchObject({ code: 4 });
    expect(await server.command('EXISTS', 'lock:a')).toBe(1);
  });

  it('releases a shared lock that was renewed during the confirmation prompt', async () => {
    const lock = await locks.acquire('a', { ...LONG, permits: 2 });
    const answer = await untilAsked(['release', 'a'], env);
    const before = await server.command('GET', 'lock:a');
    await lock.extend(7_200_000);
    expect(await server.command('GET', 'lock:a')).not.toBe(before);

    expect(await answer('y\n')).toMatchObject({ code: 0 });
    await eventually(() => lock.signal.aborted);
  });

  it('leaves a key alone whose value does not identify its holder', async () => {
    await server.command('SET', 'lock:a', '');

    expect(await runJson(['release', 'a', '--yes'], env)).toMatchObject({ code: 4, outcome: 'unidentified' });
  });
});

it('the CLI releases a lock of an app, whose holder is notified', async () => {
  const keyPrefix = `${uniqueKey('app')}:`;
  const { locks } = await startContext({ lock: { keyPrefix, shutdownGrace: 0 } });
  // No renewal is due during the test, so the holder only learns of the release if the CLI notifies it.
  const lock = await locks.acquire('order:1', { ttl: '1h' });

  const env = { REDIS_URL: process.env.TEST_REDIS_URL ?? '' };
  const command = runProgram(
    '../lib/ops/cli/main.ts',
    env,
    'release',
    'order:1',
    '--yes',
    '--json',
    '--prefix',
    keyPrefix,
  );

  expect(await command.exited).toMatchObject({ code: 0 });
  expect(command.output()).toMatch(/"outcome": ?"released"/u);
  await eventually(() => lock.signal.aborted);
  expect(lock.signal.reason).toMatchObject({ reason: 'forced' });
});
