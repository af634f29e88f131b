import { describe, expect, it } from '@jest/globals';
import type { RedisLockService } from 'nestjs-redis-lock';
import type { Finding } from '../../../../lib/ops/cli/check/finding.js';
import { eventually } from '../../../support/eventually.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import { runJson } from '../../cli/run-command.js';

const MARKER = 'lock:\u001fquorum';
const PATIENT = { backendWait: HANG_TIMEOUT_MS };

type Servers = readonly [RedisServer, RedisServer, RedisServer];

const startApp = (servers: Servers): Promise<NestContext> =>
  startContext({ lock: { connection: servers.map(({ url }) => url), keyPrefix: 'lock:', shutdownGrace: 0 } });

const markersOf = (servers: readonly RedisServer[]): Promise<unknown[]> =>
  Promise.all(servers.map((server) => server.command('GET', MARKER)));

const canLock = (locks: RedisLockService, key: string): Promise<boolean> =>
  locks.withLock(key, { wait: 0 }, () => true).catch(() => false);

/** Starts three servers that an app has used, and that each have a snapshot. */
async function startUsedQuorum(settings: readonly string[] = []): Promise<{ servers: Servers; used: NestContext }> {
  const start = (): Promise<RedisServer> => startRedis({ settings });
  const servers = await Promise.all([start(), start(), start()]);
  const used = await startApp(servers);
  await used.locks.withLock('first', PATIENT, () => undefined);
  await eventually(async () => !(await markersOf(servers)).includes(null));
  await Promise.all(servers.map((server) => server.command('SAVE')));

  // A server only knows the second of its start, so a restart has to be in a later second than the marker.
  const nextSecond = (Math.floor(Date.now() / 1_000) + 1) * 1_000;
  await eventually(() => Date.now() >= nextSecond);
  return { servers, used };
}

describe('a quorum server that restarts from a snapshot', () => {
  it('does not grant a lock that it has forgotten', async () => {
    const { servers, used } = await startUsedQuorum();
    await used.locks.withLock('payout', { minHold: '1h' }, () => undefined);
    await used.app.close();
    // A lock is on only two servers if the third was down, or still had an earlier holder.
    await servers[2].command('DEL', 'lock:payout');

    await servers[0].restart();
    const { locks } = await startApp(servers);

    expect(await locks.withLock('other', PATIENT, () => true)).toBe(true);
    expect(await canLock(locks, 'payout')).toBe(false);
  });

  it('is reported by check before any app has connected', async () => {
    const { servers, used } = await startUsedQuorum();
    await used.app.close();

    await servers[0].restart();
    const { findings } = await runJson(['check', '--quorum'], { REDIS_URL: servers.map(({ url }) => url).join(' ') });

    const levels = (findings as Finding[]).filter(({ check }) => check === 'quarantine').map(({ level }) => level);
    expect(levels).toEqual(['warning', 'ok', 'ok']);
  });

  it('is not quarantined if all servers have restarted', async () => {
    const { servers, used } = await startUsedQuorum();
    await used.app.close();

    await Promise.all(servers.map((server) => server.restart()));
    const { locks } = await startApp(servers);

    await eventually(() => canLock(locks, 'order'));
    const opensAt = (await markersOf(servers)).map((marker) => Number(String(marker).split(' ')[2]));
    expect(opensAt.filter((time) => time > Date.now())).toEqual([]);
  });
});

it.each([
  ['has not restarted', [], () => undefined],
  ['restarts from its append-only file', ['appendonly yes', 'appendfsync always'], (one: RedisServer) => one.restart()],
])('a quorum server that %s keeps its vote when a process connects', async (_, settings, disturb) => {
  const { servers } = await startUsedQuorum(settings);
  const before = await markersOf(servers);

  await disturb(servers[0]);
  const { locks } = await startApp(servers);
  const lock = await locks.acquire('order', PATIENT);
  await eventually(async () => (await servers[0].command('EXISTS', 'lock:order')) === 1);
  await lock.release();

  expect(await markersOf(servers)).toEqual(before);
});
