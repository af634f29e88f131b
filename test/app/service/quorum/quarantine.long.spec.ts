import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import type { RedisLockService } from 'nestjs-redis-lock';
import { RedisLockHealthIndicator } from 'nestjs-redis-lock/terminus';
import type { Finding } from '../../../../lib/ops/cli/check/finding.js';
import { JobControl } from '../../../../lib/ops/dashboard/job-control.js';
import { startIndependentServers } from '../../../chaos/harness/servers/independent-servers.js';
import { eventually } from '../../../support/eventually.js';
import { leaveJobRecord } from '../../../support/job-records.js';
import { grant, LEAST_ACL, urlFor } from '../../../support/least-acl.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import type { RedisServer } from '../../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import { uniqueKey } from '../../../support/unique-key.js';
import { runJson } from '../../cli/run-command.js';

const MARKER = 'lock:\u001fquorum';
const SHORTEST_MS = 30_000;
const DAY_MS = 86_400_000;
const ISO_TIME = /\d{4}-\d\d-\d\dT[\d:.]+Z/u;

type Servers = readonly [RedisServer, RedisServer, RedisServer, ...RedisServer[]];

/** Apps and the CLI log in with the least permissions. */
async function startServers(count = 3): Promise<Servers> {
  const { nodes } = await startIndependentServers(count);
  for (const node of nodes) await grant(node, LEAST_ACL.server);
  return nodes as Servers;
}

const urlsOf = (servers: Servers): string[] => servers.map((server) => urlFor(server));

const startApp = (servers: Servers): Promise<NestContext> =>
  startContext({ lock: { connection: urlsOf(servers), keyPrefix: 'lock:', shutdownGrace: 0 } });

/** Starts an app, and waits until all servers know its `ttl`. */
async function startUsedApp(servers: Servers, ttl = SHORTEST_MS): Promise<NestContext> {
  const app = await startApp(servers);
  await app.locks.withLock('first', { ttl, backendWait: HANG_TIMEOUT_MS }, () => undefined);
  await eventually(async () => (await markersOf(servers)).every((marker) => marker.ttl >= ttl));
  return app;
}

/** Reads the server's quarantine marker. On an empty server, its numbers are `NaN`. */
async function markerOf(server: RedisServer) {
  const [id, , opens, , ttl] = String(await server.command('GET', MARKER)).split(' ');
  return { id, opens: Number(opens), ttl: Number(ttl) };
}

const markersOf = (servers: readonly RedisServer[]) => Promise.all(servers.map(markerOf));

/** Rewrites the server's marker, to simulate another process or the passing of time. */
async function setQuarantineEnd(server: RedisServer, opens: number): Promise<void> {
  const { id, ttl } = await markerOf(server);
  await server.command('SET', MARKER, `${id} opens ${opens} ttl ${ttl}`);
}

const canLock = (locks: RedisLockService): Promise<boolean> =>
  locks.withLock(uniqueKey('order'), { wait: 0 }, () => true).catch(() => false);

/** Empties the server, and resolves with the end of the quarantine that the app gives it. */
async function loseData(server: RedisServer, locks: RedisLockService): Promise<number> {
  await server.command('FLUSHALL');
  await canLock(locks);
  return eventually(async () => (await markerOf(server)).opens);
}

const healthOf = async (locks: RedisLockService) =>
  (await new RedisLockHealthIndicator(locks).check('locks', { slow: HANG_TIMEOUT_MS, degradedAs: 'up' })).locks;

/** The exit code, and for each server the level of its quarantine and the time that the finding names. */
async function check(servers: Servers) {
  const { code, findings } = await runJson(['check', '--quorum'], { REDIS_URL: urlsOf(servers).join(' ') });
  const all = (findings as (Finding & { server: string })[]).filter((finding) => finding.check === 'quarantine');
  const found = servers.map(({ port }) => all.find(({ server }) => server.endsWith(`:${port}`)));
  return { code, levels: found.map((each) => each?.level), ends: found.map((each) => timeIn(each?.message)) };
}

const timeIn = (text = ''): number => Date.parse(ISO_TIME.exec(text)?.[0] ?? '');

/** Matches any time within five seconds of `time`. */
const about = (time: number) => expect.closeTo(time, -4);

describe('the length of a quarantine', () => {
  async function pause(locks: RedisLockService): Promise<JobControl> {
    const control = new JobControl(locks);
    await leaveJobRecord(locks, 'export', { next: Date.now() + DAY_MS, state: 'failed' });
    expect(await control.pause('export', DAY_MS, 'alice')).toBe('paused');
    return control;
  }

  it('ignores a pause, also when a reconnect repeats its release, and when another process resumes the job', async () => {
    const servers = await startServers();
    const { locks } = await startUsedApp(servers);
    await pause(locks);
    expect(await locks.inspect('export')).toMatchObject({ isReleased: true, ttl: about(DAY_MS) });

    await servers[0].command('CLIENT', 'KILL', 'USER', 'locks');
    await eventually(async () => {
      await canLock(locks);
      return /cmd=eval.*user=locks/u.test(String(await servers[0].command('CLIENT', 'LIST')));
    });
    const other = await startUsedApp(servers);
    expect(await new JobControl(other.locks).resume('export', 'bob')).toBe('resumed');

    expect(await loseData(servers[0], locks)).toBeLessThanOrEqual(Date.now() + SHORTEST_MS);
  });

  it('lets a pause end when a majority has lost it, after which the job can be paused again', async () => {
    const servers = await startServers();
    const { locks } = await startUsedApp(servers);
    // The frozen server only grants the job's lock after `pause()` has released it, but still has to store the pause.
    servers[2].freeze();
    await pause(locks);
    servers[2].resume();

    const isPaused = [];
    for (const server of servers.slice(0, 2)) {
      expect(await loseData(server, locks)).toBeLessThanOrEqual(Date.now() + SHORTEST_MS);
      await setQuarantineEnd(server, Date.now());
      isPaused.push((await locks.inspect('export')) !== null);
    }

    expect(isPaused).toEqual([true, false]);
    await pause(locks);
  });

  it.each(['ttl', 'minHold'])('follows the %s of a lock, even if that lock imitates a pause', async (option) => {
    const servers = await startServers();
    const { locks } = await startUsedApp(servers);
    const control = await pause(locks);
    const { metadata = '', owner = '' } = (await locks.inspect('export')) ?? {};
    await control.resume('export', 'alice');

    for (const [index, text] of [metadata, owner].entries()) {
      const ms = (index + 1) * DAY_MS;
      await locks.withLock(`export${index}`, { [option]: ms, metadata: text, label: 'job pause' }, () => undefined);
      await eventually(async () => (await markersOf(servers)).every(({ ttl }) => ttl > ms - SHORTEST_MS));
    }
  });
});

describe('check and the health check', () => {
  const FAULTS: Record<string, (server: RedisServer) => unknown> = {
    open: () => undefined,
    quarantined: (server) => setQuarantineEnd(server, Date.now() + DAY_MS),
    empty: (server) => server.command('FLUSHALL'),
    down: (server) => server.kill(),
  };

  it.each([
    ['quarantined open open', 0, 'up', ['warning', 'ok', 'ok']],
    ['empty open open', 0, 'up', ['warning', 'ok', 'ok']],
    ['empty empty empty', 0, 'up', ['ok', 'ok', 'ok']],
    ['down open open', 1, 'up', [undefined, 'ok', 'ok']],
    ['quarantined quarantined open', 1, 'down', ['problem', 'problem', 'ok']],
    ['quarantined down open', 1, 'down', ['problem', undefined, 'ok']],
    ['empty empty open', 1, 'down', ['problem', 'problem', 'ok']],
    ['quarantined empty open open open', 0, 'up', ['warning', 'warning', 'ok', 'ok', 'ok']],
    ['quarantined empty empty open open', 1, 'down', ['problem', 'problem', 'problem', 'ok', 'ok']],
  ])('with the servers "%s" give the exit code %i and the status %s', async (states, code, status, levels) => {
    const faults = states.split(' ');
    const servers = await startServers(faults.length);
    const { locks } = await startUsedApp(servers);
    for (const [index, server] of servers.entries()) await FAULTS[faults[index] ?? '']?.(server);

    expect(await check(servers)).toMatchObject({ code, levels });
    expect(await healthOf(locks)).toMatchObject({ status });
  });

  it('pass on a new quorum', async () => {
    const servers = await startServers();

    expect(await check(servers)).toMatchObject({ code: 0, levels: ['ok', 'ok', 'ok'] });
    expect(await healthOf((await startApp(servers)).locks)).toMatchObject({ status: 'up', reasons: [] });
  });

  it('recover although nobody tries a lock, and check leaves the quarantine to the app', async () => {
    const servers = await startServers();
    const { locks } = await startUsedApp(servers, DAY_MS);
    const emptied = servers.slice(0, 2);
    for (const server of emptied) await server.command('FLUSHALL');

    await check(servers);
    expect(await servers[0].command('KEYS', '*')).toEqual([]);

    expect(await healthOf(locks)).toMatchObject({ status: 'down', code: 'LOCK_BACKEND' });
    await eventually(async () => (await markersOf(emptied)).every(({ opens }) => opens > Date.now() + DAY_MS / 2));
    const ends = (await markersOf(emptied)).map(({ opens }) => about(opens));
    expect(await check(servers)).toMatchObject({ code: 1, ends: [...ends, NaN] });

    await setQuarantineEnd(servers[0], Date.now() + 100);
    await eventually(async () => (await healthOf(locks)).status === 'up');
    expect(await check(servers)).toMatchObject({ code: 0 });
  });
});

describe('the log', () => {
  const linesOfSecondServer = ({ log }: NestContext, level: 'warn' | 'log'): string[] =>
    log.at(level).filter((line) => line.includes('2 of 3'));
  const loggedEnds = (app: NestContext): number[] => linesOfSecondServer(app, 'warn').map((line) => timeIn(line));

  it('names the server and the end of its quarantine, even if the app is idle by then', async () => {
    const servers = await startServers();
    const app = await startUsedApp(servers);
    const end = await loseData(servers[1], app.locks);

    await eventually(() => loggedEnds(app).length > 0);
    expect(loggedEnds(app)).toEqual([about(end)]);
  });

  it.each(['lock', 'renewal', 'health check'] as const)(
    'has one line for each quarantine that another process began, and one for the end, after a %s',
    async (kind) => {
      const servers = await startServers();
      const app = await startUsedApp(servers);
      const { locks } = app;
      const ends = [Date.now() + DAY_MS, Date.now() + 2 * DAY_MS];
      const lock = kind === 'renewal' ? await locks.acquire('held') : undefined;
      const uses = { lock: () => canLock(locks), renewal: () => lock?.extend(), 'health check': () => healthOf(locks) };
      const useUntil = (condition: () => boolean) =>
        eventually(async () => {
          await servers[1].command('DEL', 'lock:held');
          await Promise.all([uses[kind](), uses[kind]()]);
          return condition();
        });

      for (const [index, end] of ends.entries()) {
        await setQuarantineEnd(servers[1], end);
        await useUntil(() => loggedEnds(app).length > index);
      }
      await setQuarantineEnd(servers[1], Date.now());
      await useUntil(() => linesOfSecondServer(app, 'log').length > 0);

      expect(loggedEnds(app)).toEqual(ends.map(about));
      expect(linesOfSecondServer(app, 'log')).toHaveLength(1);
    },
  );
});

describe('docs/troubleshooting.md: the command that shortens the quarantine', () => {
  const page = readFileSync(join(import.meta.dirname, '../../../../docs/troubleshooting.md'), 'utf8');
  const command = /```sh\n(redis-cli .*?)```/su.exec(page)?.[1] ?? '';

  /** A shell runs the text of the page. `redis-cli` may not be installed, so the test sends its arguments itself. */
  function shorten(server: RedisServer, longestMs = String(SHORTEST_MS)): Promise<unknown> {
    const env = { PATH: process.env.PATH, SERVER: server.url, LONGEST_MS: longestMs };
    const script = `redis-cli() { printf '%s\\0' "$@"; }\n${command}`;
    const [flag, url, name = '', ...args] = execFileSync('bash', ['--norc', '-c', script], { env })
      .toString()
      .split('\0');

    expect([flag, url]).toEqual(['-u', server.url]);
    return server.command(name, ...args.slice(0, -1));
  }

  /** Starts servers on which an app, now closed, has recorded a longest lease of one day. */
  async function startAfterLongLease() {
    const servers = await startServers();
    await (await startUsedApp(servers, DAY_MS)).app.close();
    return { servers, locks: (await startUsedApp(servers)).locks };
  }

  it('shortens later quarantines, and disturbs no lock', async () => {
    const { servers, locks } = await startAfterLongLease();
    const lock = await locks.acquire('held');
    const before = await markersOf(servers);

    for (const server of servers) expect(await shorten(server)).toBe('OK');

    expect(await markersOf(servers)).toEqual(before.map((marker) => ({ ...marker, ttl: SHORTEST_MS })));
    expect(await lock.release()).toBe('released');
    expect(await loseData(servers[0], locks)).toEqual(about(Date.now() + SHORTEST_MS));
  });

  it('shortens present quarantines, which still outlast the forgotten locks', async () => {
    const { servers, locks } = await startAfterLongLease();
    const emptied = servers.slice(0, 2);
    const ends = await Promise.all(emptied.map((server) => loseData(server, locks)));
    expect(Math.min(...ends)).toBeGreaterThan(Date.now() + DAY_MS / 2);

    const earliestEnd = Date.now() + SHORTEST_MS;
    for (const server of servers) await shorten(server);
    const shortened = await markersOf(emptied);
    for (const server of servers) await shorten(server);

    expect(await markersOf(emptied)).toEqual(shortened);
    for (const { opens } of shortened) expect(opens).toBeGreaterThanOrEqual(earliestEnd);
    expect(await canLock(locks)).toBe(false);
    expect(await check(servers)).toMatchObject({ code: 1, ends: [about(earliestEnd), about(earliestEnd), NaN] });
  });

  it('leaves an empty server empty, and refuses a time that cannot be right', async () => {
    const [server] = await startServers();

    expect(await shorten(server)).not.toBe('OK');
    for (const time of ['', '30', '10m']) await expect(shorten(server, time)).rejects.toThrow('LONGEST_MS');
    expect(await server.command('KEYS', '*')).toEqual([]);
  });
});
