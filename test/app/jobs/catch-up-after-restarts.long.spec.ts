// The default catchUp on real servers: it never repeats a tick, and loses none if only the app or only Redis restarts.
import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { Cron } from '@nestjs/schedule';
import { CronJob } from 'cron';
import type { RedisLockModuleOptions } from 'nestjs-redis-lock';
import { eventually } from '../../support/eventually.js';
import { Listening } from '../../support/listen.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import {
  Fleet,
  lastTick,
  modulesOn,
  NAME,
  nextTick,
  stopAll,
  type LockModules,
  type Replica,
} from './support/fleet.js';

/** Where the locks are, and how that store loses its latest writes. */
interface Store {
  readonly connection: () => RedisLockModuleOptions['connection'];
  /** Marks the state to which `crash()` returns. */
  readonly save: () => Promise<unknown>;
  readonly crash: () => Promise<unknown>;
}

const storeOn = (redis: RedisServer): Store => ({
  connection: () => redis.url,
  save: () => redis.command('SAVE'),
  crash: () => redis.restart(),
});

const oneServer = async (): Promise<Store> => storeOn(await startRedis());

async function withoutInfo(): Promise<Store> {
  const redis = await startRedis({ settings: ['user app on >secret ~* &* +@all -@dangerous'] });
  const { host, port } = redis;
  const connection = { host, port, username: 'app', password: 'secret', enableReadyCheck: false };
  return { ...storeOn(redis), connection: () => connection };
}

async function startReplicaOf(master: RedisServer): Promise<RedisServer> {
  await master.command('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
  const replica = await startRedis({ settings: [`replicaof ${master.host} ${master.port}`] });
  await eventually(async () => String(await replica.command('INFO')).includes('master_link_status:up'));
  return replica;
}

/** A master that was a replica, and has a replica that has been up since before the tick. */
async function afterFailover(): Promise<Store> {
  let master = await startReplicaOf(await startRedis());
  await master.command('REPLICAOF', 'NO', 'ONE');
  const replica = await startReplicaOf(master);
  const offsetOf = async (server: RedisServer): Promise<string | undefined> =>
    /master_repl_offset:(\d+)/u.exec(String(await server.command('INFO')))?.[1];

  return {
    connection: () => master.url,
    async save() {
      await eventually(async () => (await offsetOf(master)) === (await offsetOf(replica)));
      // The replica keeps its data, and lags from now on.
      await master.command('ACL', 'SETUSER', 'default', '-psync', '-sync');
      await master.command('CLIENT', 'KILL', 'TYPE', 'replica');
    },
    async crash() {
      await master.kill();
      await replica.command('REPLICAOF', 'NO', 'ONE');
      master = replica;
    },
  };
}

/** Starts a replica whose job is due at this time. */
type Add = (fleet: Fleet, due: number, options?: { catchUp: number }) => Promise<Replica>;

const withCron: Add = (fleet, due, options) => {
  const at = new Date(due);
  const pattern = `${at.getUTCSeconds()} ${at.getUTCMinutes()} ${at.getUTCHours()} * * *`;
  return fleet.add({ schedule: Cron(pattern, { timeZone: 'UTC' }), options });
};

const withOneDate: Add = async (fleet, due, options) => {
  const replica = await fleet.add();
  replica.locks.addJob('reminder', new CronJob(new Date(due), () => {}), { ...options }, () => undefined);
  return replica;
};

/** Starts a replica, and resolves before its tick, once the job has a record. */
async function startBeforeTick(store: Store, add: Add, options?: { catchUp: number }) {
  const keyPrefix = 'app:';
  const modules: LockModules = (given) => modulesOn(store.connection())({ ...given, keyPrefix, catchUpDelay: 0 });
  const [fleet, due] = [new Fleet(modules), nextTick() + 2_000];

  const { locks } = await add(fleet, due, options);
  await eventually(async () => (await locks.internals.jobs.records.list(1)).length === 1);
  return { fleet, due };
}

describe('after the app and Redis have crashed, a tick that Redis has forgotten', () => {
  async function outcomesAfterCrash(store: Store, add: Add, options?: { catchUp: number }): Promise<string[]> {
    const { fleet, due } = await startBeforeTick(store, add, options);
    await store.save();
    await eventually(() => fleet.events.length === 1);
    await stopAll(fleet);
    await store.crash();

    await Promise.all([add(fleet, due, options), add(fleet, due, options)]);
    await eventually(() => fleet.events.slice(1).some(({ outcome }) => outcome !== 'skipped'));
    await stopAll(fleet);
    return fleet.outcomes.filter((outcome) => !outcome.startsWith('skipped'));
  }

  const empty = async (): Promise<Store> => ({ ...(await oneServer()), save: async () => undefined });

  it.each<[string, () => Promise<Store>, Add]>([
    ['an older snapshot', oneServer, withCron],
    ['an older snapshot, on a server without INFO', withoutInfo, withCron],
    ['a failover to a lagging replica', afterFailover, withCron],
    ['an empty restart, for a job with one date', empty, withOneDate],
  ])('is reported as missed: %s', async (_, start, add) => {
    expect(await outcomesAfterCrash(await start(), add)).toEqual(['missed: late', 'succeeded']);
  });

  it('runs again if the app has set catchUp', async () => {
    const outcomes = await outcomesAfterCrash(await oneServer(), withCron, { catchUp: 90_000 });

    expect(outcomes).toEqual(['succeeded', 'succeeded']);
  });
});

it.each([
  ['an ordinary server', oneServer],
  ['a server without INFO', withoutInfo],
  ['a former replica', afterFailover],
])('a tick runs after a restart of only the app, on %s', async (_, start) => {
  const { fleet, due } = await startBeforeTick(await start(), withCron);
  await stopAll(fleet);
  await eventually(() => Date.now() > due);
  await withCron(fleet, due);
  await eventually(() => fleet.events.length > 0);

  expect(fleet.outcomes).toEqual(['succeeded']);
});

it('a date that has just passed runs on a server without INFO, although the job has no record', async () => {
  const { connection } = await withoutInfo();
  const fleet = await new Fleet(modulesOn(connection()), { module: { catchUpDelay: 0 } }).start(1);
  const { locks } = fleet.replicas[0]!;
  await locks.lastRun(NAME);

  const due = Date.now() + 1;
  await eventually(() => Date.now() > due + 10);
  locks.addJob('reminder', new CronJob(new Date(due), () => {}), {}, () => undefined);
  await eventually(() => fleet.events.length > 0);

  expect(fleet.outcomes).toEqual(['succeeded']);
});

it('a replica that has waited for Redis runs its tick, although a new replica finds that tick too', async () => {
  const redis = await startRedis();
  const { fleet, due } = await startBeforeTick(storeOn(redis), withCron);
  await redis.command('SAVE');
  await redis.kill();
  await eventually(() => Date.now() > due + 1_000);
  await redis.restart();
  await withCron(fleet, due);
  await eventually(() => fleet.events.some(({ outcome }) => outcome !== 'skipped'));

  expect(fleet.outcomes).toContain('succeeded');
  expect(fleet.runs).toEqual([fleet.replicas[0]]);
});

describe('a tick does not outlive its app', () => {
  /** Returns the job events up to the end of the event-loop turn in which the shutdown ends. */
  async function jobEventsAfterShutdown(fleet: Fleet, events: Listening): Promise<unknown[]> {
    await stopAll(fleet);
    await setImmediate();
    return events.on('job');
  }

  it('if it waits for a replica that may have seen it run', async () => {
    const due = lastTick() - 2_000;
    const redis = await startRedis();
    const fleet = new Fleet(modulesOn(redis.url), { module: { catchUpDelay: 0 } });

    const events = new Listening();
    const { locks } = await withOneDate(fleet, due);
    await eventually(() => events.on('released').some(({ keys }) => keys[0] === 'reminder'));
    // After the release, the tick reads its record and goes to sleep. Replies arrive in order, so these two come later.
    await locks.lastRun('reminder');
    await locks.lastRun('reminder');

    expect(await jobEventsAfterShutdown(fleet, events)).toMatchObject([{ due }]);
  });

  it('if it waits for the end of a grace period', async () => {
    const redis = await startRedis();
    const fleet = new Fleet(modulesOn(redis.url));
    const { locks, fire } = await fleet.add();
    await locks.lastRun(NAME);

    const events = new Listening();
    await redis.kill();
    await eventually(() => events.on('backend-down').length > 0);
    await redis.restart();
    await eventually(() => events.on('backend-up').length > 0);
    const due = lastTick();
    void fire(due);

    expect(await jobEventsAfterShutdown(fleet, events)).toMatchObject([{ due }]);
  });
});
