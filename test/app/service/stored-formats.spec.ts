// Data that each format really wrote is read whole, and obeyed.
//
// Each file in stored-formats/ is a dump of real servers, on which a build of that commit had used the locks and jobs
// that the tests below name. The host name was set to `api-1`. The first line of a file is a `Header`, and each further
// line is a `StoredKey`, copied verbatim. Never edit a dump. To add a format, build its commit with `prepare()` from
// test/chaos/torture/prepare.mjs, let it write the same locks and jobs and whatever is new, and dump all keys.
import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, it, jest } from '@jest/globals';
import { CronJob } from 'cron';
import { Redis } from 'ioredis';
import type { RedisLockService, RunningJob } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { Dashboard } from '../../../lib/ops/dashboard/dashboard.js';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';

/** Oldest first. Each dump has the locks and jobs of those before it. */
const DUMPS = [
  { format: 1, commit: 'c4dce59' },
  { format: 2, commit: 'c38847e' },
  { format: 2, commit: '1208aac5' }, // the first with the `permits` and `shared` options
  { format: 3, commit: '410f9f12' },
  { format: 3, commit: '770c85ab' },
  { format: 4, commit: 'f3cbc843' },
  { format: 4, commit: '6ab52155' },
  { format: 4, commit: '3c000d5b' }, // the first with tombstones
  { format: 4, commit: 'bd4deaff' }, // 0.10.0
  { format: 4, commit: '2013de0b' }, // the first with a grace period, reclaims, give-ups and `unsettled` receipts
];

/**
 * `due` is the tick for which the daily jobs were called. `ticket` continues the lock `handed-off`. If the single
 * server restarted just before the dump, `runId` is its new `run_id`.
 */
type Header = { dumpedAt: number; due: number; ticket: string; runId?: string };
/** Server 0 is a single server, and 1 to 3 are a quorum. A hash or sorted set has its pairs in one list. */
type StoredKey = [server: number, name: string, type: string, expiresAt: number | null, value: string | string[]];

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const METADATA = 'POST /orders 100% ü';
const OWNER = /api-1:\d+:\w+#\w+/gu;
const REPEAT = { catchUp: HOUR, onInterrupted: 'repeat' } as const;
const ELSEWHERE = { ran: false, reason: 'elsewhere' };

/** A dump from the future does not expire during a test, and its fencing tokens are ahead of the Redis clock. */
const AHEAD = HOUR;
/** The tick keys of finished runs have expired, so only the record can prevent a second run. */
const AFTER_TICK = -10 * MINUTE;
/** The lease of the job `running`, half an hour, has expired too. */
const AFTER_CRASH = -40 * MINUTE;

/** A give-up note names its hold by a hash of the fencing token, so this token must not move with the other times. */
const STUCK_FENCE = String.raw`lock:stuck\u001ffence`;

let servers: { url: string; port: number; client: Redis }[];

beforeAll(async () => {
  // Without an append-only file, old markers on a new server are a snapshot, and begin a quarantine.
  const started = await Promise.all(Array.from({ length: 4 }, () => startRedis({ settings: ['appendonly yes'] })));
  servers = started.map(({ url, port }) => ({ url, port, client: new Redis(url) }));
  cleanUp(() => servers.forEach(({ client }) => client.disconnect()));
});

/** Adds `ms` to each time in a dump: to ISO dates, milliseconds, microseconds and queue scores (4,096 per ms). */
function moveTimes(dump: string, ms: number): string {
  return dump.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z|\b\d{13}(?:\d{3})?\b/gu, (time) => {
    if (time.endsWith('Z')) return new Date(Date.parse(time) + ms).toISOString();
    // The size of the number shows its unit.
    const unitsPerMs = [4_096, 1_000, 1].find((units) => Number(time) / units > Date.UTC(2026))!;
    return String(Number(time) + ms * unitsPerMs);
  });
}

/**
 * Restores a dump as if it had been made `offset` ms from now, and starts an app on its single server.
 *
 * @param runId - replaces the dumped server's run ID, because no server can be started with a given one.
 */
async function restore(commit: string, offset: number, runId?: string) {
  const dump = readFileSync(new URL(`stored-formats/${commit}.jsonl`, import.meta.url), 'utf8').trim();
  const parse = (text: string) => text.split('\n').map((line) => JSON.parse(line)) as [Header, ...StoredKey[]];
  const [original] = parse(dump);
  // Cron ticks have to stay on whole seconds.
  const seconds = Math.round((Date.now() + offset - original.dumpedAt) / 1_000);
  const move = (text: string): string => moveTimes(text, seconds * 1_000);
  const moveExpiry = (line: string): string => line.replace(/\b\d{13}\b/u, move);
  const moved = dump.replaceAll(/.+/gu, (line) => (line.includes(STUCK_FENCE) ? moveExpiry(line) : move(line)));
  const [header, ...keys] = parse(runId === undefined ? moved : moved.replaceAll(original.runId!, runId));

  await Promise.all(servers.map(({ client }) => client.flushall()));
  for (const [server, name, type, expiresAt, value] of keys) {
    const { client } = servers[server]!;
    if (typeof value === 'string') await client.set(name, value);
    else if (type === 'hash') await client.hset(name, ...value);
    else await client.zadd(name, ...value.toReversed());
    if (expiresAt !== null) await client.pexpireat(name, expiresAt);
  }

  /** The stored text of a lock, or of one of its other keys. */
  const stored = (key: string, part?: string, onServer = 0): string => {
    const wanted = part === undefined ? `lock:${key}` : `{lock:${key}}lock:${key}\u001f${part}`;
    return String(keys.find(([server, name]) => server === onServer && name === wanted)![4]);
  };
  return { ...header, stored, locks: await startApp(servers[0]!.url) };
}

async function startApp(connection: string | string[]): Promise<RedisLockService> {
  return (await startContext({ lock: { connection, keyPrefix: 'lock:', catchUpDelay: 0 } })).locks;
}

async function readDashboard() {
  const { app } = await startContext({
    lock: { connection: servers[0]!.url, keyPrefix: 'lock:' },
    imports: [RedisLockDashboardModule.forRoot({ guards: [{ canActivate: () => true }] })],
  });
  return app.get(Dashboard).snapshot({ filter: '', hidesTicks: true });
}

const ownersIn = (text: string): string[] => [...(text.match(OWNER) ?? [])].sort();
const runIn = (record: string): object => JSON.parse(record.slice(record.indexOf(' '))).run;
const attemptOf = (_lock: unknown, { attempt }: RunningJob): number => attempt;

describe.each(DUMPS)('format $format, as $commit wrote it:', ({ commit }) => {
  const indexOf = (wanted: string): number => DUMPS.findIndex((dump) => dump.commit === wanted);
  const isSince = (first: string): boolean => indexOf(commit) >= indexOf(first);

  it('a held lock shows its holder and excludes others, and the next fencing token is greater', async () => {
    const { locks, stored } = await restore(commit, AHEAD);
    const fencingToken = Number(stored('held', 'fence'));
    const held = { key: 'held', owner: ownersIn(stored('held'))[0], metadata: METADATA, permits: 1, fencingToken };

    const listed = [];
    for await (const info of locks.list({ prefix: 'held' })) listed.push(info);
    expect(listed).toMatchObject([held]);
    expect(await locks.inspect('held')).toMatchObject({ ...held, isReleased: false });
    expect(await locks.tryAcquire('held')).toBeNull();

    await locks.forceRelease('held');
    expect(await locks.withLock('held', (lock) => lock.fencingToken)).toBeGreaterThan(fencingToken);
  });

  it('a released lock stays taken for its minHold', async () => {
    const { locks } = await restore(commit, AHEAD);

    // The earliest commits do not store that the holder has released the lock.
    expect(await locks.inspect('kept')).toMatchObject({ isReleased: isSince('410f9f12') });
    expect(await locks.tryAcquire('kept')).toBeNull();
  });

  it.each(isSince('1208aac5') ? ['awaited', 'full'] : ['awaited'])(
    'the process that waits for the lock %s is granted what it has offered',
    async (key) => {
      const { locks, stored } = await restore(commit, AHEAD);
      const [channel = '', , value, attempt] = stored(key, 'offers').split(/[, ]/u);
      const waiter = new Redis(servers[0]!.url);
      cleanUp(() => waiter.disconnect());
      const messages: string[] = [];
      await waiter.on('message', (_channel, message) => messages.push(message)).subscribe(channel);

      expect(await locks.inspect(key)).toMatchObject({ waitingProcesses: 1 });
      await locks.forceRelease(key);
      await waiter.ping();
      expect(messages).toContainEqual(expect.stringContaining(`\u001f${value} ${attempt} `));
    },
  );

  it('a quorum keeps its lock, and notes a longer lease in the stored markers', async () => {
    const { stored } = await restore(commit, AFTER_TICK);
    const quorum = servers.slice(1);
    const readMarkers = () => Promise.all(quorum.map(({ client }) => client.get('lock:\u001fquorum')));
    const markers = await readMarkers();
    const locks = await startApp(quorum.map(({ url }) => url));

    const [owner] = ownersIn(stored('held', undefined, 1));
    expect(await locks.inspect('held')).toMatchObject({ owner, metadata: METADATA });
    expect(await locks.tryAcquire('held')).toBeNull();
    await locks.withLock('free', { ttl: 2 * HOUR }, () => undefined);
    await eventually(async () => (await readMarkers()).every((marker, index) => marker !== markers[index]));
    expect(await readMarkers()).toEqual(markers.map((marker) => marker?.replace(`ttl ${HOUR}`, `ttl ${2 * HOUR}`)));
  });

  if (!isSince('1208aac5')) return;

  it('two holders keep their permits, their metadata and their own leases', async () => {
    const { locks, stored } = await restore(commit, AHEAD);
    const { permits, holders } = (await locks.inspect('permits'))!;
    const [shorter, longer] = holders.toSorted((a, b) => a.ttl - b.ttl);

    expect([permits, shorter?.metadata, longer?.metadata]).toEqual([3, undefined, METADATA]);
    expect(holders.map(({ owner }) => owner)).toEqual(ownersIn(stored('permits')));
    expect((longer!.ttl - shorter!.ttl) / MINUTE).toBeCloseTo(30, 0);
    await locks.withLock('permits', { permits: 3, wait: 0 }, async () => {
      expect(await (await startApp(servers[0]!.url)).tryAcquire('permits', { permits: 3 })).toBeNull();
    });
  });

  it('readers keep out a writer, but not another reader', async () => {
    const { locks, stored } = await restore(commit, AHEAD);
    const holders = ownersIn(stored('readers')).map((owner) => ({ owner }));

    expect(await locks.inspect('readers')).toMatchObject({ permits: Infinity, holders });
    expect(await locks.tryAcquire('readers')).toBeNull();
    expect(await locks.withLock('readers', { shared: true, wait: 0 }, () => 'read')).toBe('read');
  });

  if (!isSince('410f9f12')) return;

  it('a ticket continues its lock, with the rest of its minHold', async () => {
    const { locks, ticket } = await restore(commit, AFTER_TICK);

    expect(await locks.tryAcquire('handed-off')).toBeNull();
    expect(await locks.withLock('handed-off', { ticket, wait: 0 }, (lock) => lock.isContinued)).toBe(true);
    // Ten of the 30 minutes have passed.
    const { isReleased, ttl } = (await locks.inspect('handed-off'))!;
    expect([isReleased, Math.round(ttl / (10 * MINUTE))]).toEqual([true, 2]);
  });

  // The tick of `manual` succeeded, and then `runNow()` failed. An operator force-released the lock of `stopped`.
  const finished = isSince('f3cbc843') ? ['succeeded', 'failed', 'manual', 'stopped'] : ['succeeded', 'failed'];

  it.each(finished)('the job %s shows its last run, and its tick does not run again', async (name) => {
    const { locks, stored, due } = await restore(commit, AFTER_TICK);

    expect(await locks.lastRun(name)).toEqual(runIn(stored(name, 'job')));
    expect(await locks.runOnce(name, { ...REPEAT, due: new Date(due) }, attemptOf)).toEqual(ELSEWHERE);
  });

  it('a run shows as running while its lease lasts', async () => {
    const { locks, stored } = await restore(commit, AFTER_TICK);

    expect(await locks.lastRun('running')).toEqual({ ...runIn(stored('running', 'job')), state: 'running' });
  });

  it('a run whose lease has expired shows as interrupted, and is repeated', async () => {
    const { locks, stored, due } = await restore(commit, AFTER_CRASH);

    expect(await locks.lastRun('running')).toEqual({ ...runIn(stored('running', 'job')), state: 'interrupted' });
    const outcome = await locks.runOnce('running', { ...REPEAT, due: new Date(due) }, attemptOf);
    expect(outcome).toEqual({ ran: true, result: 2 });
  });

  it('a replica that starts after the next fire time catches up on that tick', async () => {
    // The job `planned` has never run, so its record has only that time, which is twelve hours after `due`.
    const { locks, due } = await restore(commit, AFTER_TICK - 12 * HOUR);
    const next = new Date(due + 12 * HOUR);
    const cronTime = `${next.getUTCSeconds()} ${next.getUTCMinutes()} ${next.getUTCHours()} * * *`;
    const run = jest.fn((_lock: unknown, _run: RunningJob) => {});

    locks.addJob('planned', CronJob.from({ cronTime, timeZone: 'UTC', onTick: () => {} }), REPEAT, run);
    expect((await eventually(() => run.mock.calls[0]))![1]).toMatchObject({ due: next, trigger: 'catch-up' });
  });

  if (!isSince('f3cbc843')) return;

  it.each(isSince('3c000d5b') ? ['missed', 'removed'] : ['missed'])(
    'the job %s has no last run, and its tick does not run later',
    async (name) => {
      const { locks, due } = await restore(commit, AFTER_TICK);

      expect(await locks.lastRun(name)).toBeNull();
      expect(await locks.runOnce(name, { ...REPEAT, due: new Date(due) }, attemptOf)).toEqual(ELSEWHERE);
    },
  );

  if (!isSince('2013de0b')) return;

  it('a process that connects during the grace period gets no lock before its end', async () => {
    const [, runId] = /run_id:(\w+)/u.exec(await servers[0]!.client.info('server'))!;
    const startedAt = performance.now();
    const { locks } = await restore(commit, AHEAD, runId);

    // The stored end is an hour away, but a process waits for one grace period at most.
    await locks.withLock('free', { wait: MINUTE }, () => undefined);
    expect(performance.now() - startedAt).toBeGreaterThan(1_900);
  });

  it('a reader that has reclaimed its lock is evicted by a holder with a later fencing token', async () => {
    // The server had lost the lock `reclaimed`, so only the hash of reclaims has its reader's token.
    const { locks } = await restore(commit, AHEAD);
    const former = servers[1]!;
    await former.client.set('{lock:reclaimed}lock:reclaimed\u001ffence', (Date.now() + 2 * AHEAD) * 1_000);
    const proxy = await startFaultProxy(former.port);
    const lock = await (await startApp(proxy.url)).acquire('reclaimed', { metadata: 'later' });

    proxy.leadTo(servers[0]!.port);
    proxy.cut();
    await eventually(async () => lock.signal.aborted || (await locks.inspect('reclaimed'))?.permits === 1);
    expect(await locks.inspect('reclaimed')).toMatchObject({ metadata: 'later' });
    await lock.release();
  });

  it('the dashboard shows the locks on which callers gave up', async () => {
    // Five callers gave up on the lock `stuck`, and one on `held`.
    await restore(commit, -MINUTE);

    expect((await readDashboard()).contention).toMatchObject({ stuck: ['stuck'], givenUp: [{ key: 'held' }] });
  });

  it('the dashboard still offers a failed tick after another tick was run again', async () => {
    // The job `unsettled` failed at `due`, and missed its next tick in a pause. "Run again" then ran the missed one.
    const { due } = await restore(commit, AFTER_TICK);

    expect((await readDashboard()).jobs.jobs.find(({ name }) => name === 'unsettled')).toMatchObject({
      status: 'failed',
      lastRun: { state: 'succeeded' },
      unsettledTicks: [{ due, state: 'failed' }],
    });
  });
});
