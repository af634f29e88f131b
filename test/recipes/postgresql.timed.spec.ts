import { beforeAll, expect, it, beforeEach, describe } from '@jest/globals';
import { readFile } from 'node:fs/promises';
import { LockLostError } from 'nestjs-redis-lock';
import { Pool, type PoolClient } from 'pg';
import { Database } from '../../sample/recipes/around-a-transaction/database.js';
import { show as showTransaction } from '../../sample/recipes/around-a-transaction/main.js';
import { Seats } from '../../sample/recipes/around-a-transaction/seats.js';
import { Checkpoint } from '../support/checkpoint.js';
import { cleanUp } from '../support/clean-up.js';
import { startContext, type NestContext } from '../support/nest-context.js';
import { startPostgres } from '../support/postgres.js';
import { Accounts } from '../../sample/recipes/fencing-in-postgresql/accounts.js';
import { show as showFencing } from '../../sample/recipes/fencing-in-postgresql/main.js';
import { OrderEvents } from '../../sample/recipes/webhook/order-events.js';
import type { Orders } from '../../sample/recipes/webhook/orders.js';
import { deferred } from '../support/deferred.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { untilWaiting } from '../support/until-waiting.js';

let postgres: string;

beforeAll(async () => {
  postgres = await startPostgres();
});

function connect(): Pool {
  const pool = new Pool({ connectionString: postgres });
  cleanUp(() => pool.end());
  return pool;
}

it('around a transaction: one seat has one guest in both orders', async () => {
  process.env.POSTGRES_URL = postgres;
  const lines: string[] = [];
  await showTransaction(process.env.TEST_REDIS_URL ?? '', (line) => lines.push(line));
  expect(lines).toEqual([
    'the lock is inside the transaction:',
    '  Ada has the seat',
    '  Bob comes too late',
    'the lock is around the transaction:',
    '  Ada has the seat',
    '  Bob comes too late',
  ]);
});

it('the next guest waits for the commit, not only for the insert', async () => {
  const commit = new Checkpoint();
  class SlowCommits extends Database {
    override transaction<T>(work: (sql: PoolClient) => Promise<T>): Promise<T> {
      return super.transaction((sql) => work(sql).finally(() => commit.pass()));
    }
  }
  const pool = connect();
  await pool.query('create table booking (event text, guest text)');
  const providers = [Seats, { provide: Database, useFactory: () => new SlowCommits(pool) }];
  const { app, locks } = await startContext({ providers });
  cleanUp(() => commit.open());
  const booked = Promise.all(['Ada', 'Bob'].map((guest) => app.get(Seats).book('ballet', guest)));
  await commit.arrived();
  await untilWaiting(locks, 'event:ballet');
  expect(commit.arrivals).toBe(1);
  commit.open();
  expect(await booked).toEqual([true, false]);
  expect((await pool.query('select guest from booking')).rows).toEqual([{ guest: 'Ada' }]);
});

it('a booking that has lost its lock is rolled back', async () => {
  const pool = connect();
  await pool.query('create table if not exists booking (event text, guest text)');
  const { app, locks } = await startContext({
    providers: [Seats, { provide: Database, useValue: new Database(pool) }],
  });
  const seats = app.get(Seats);
  const take = seats.take.bind(seats);
  seats.take = (...args) => take(...args).finally(() => locks.forceRelease('event:circus'));

  await expect(seats.book('circus', 'Ada')).rejects.toThrow(LockLostError);
  expect((await pool.query("select guest from booking where event = 'circus'")).rows).toEqual([]);
});

describe("a webhook's event", () => {
  const PAID = { id: 'paid', orderId: '7' };
  let db: Pool;

  beforeAll(async () => {
    db = connect();
    await db.query('create table handled_event (id text primary key); create table order_change (event text)');
  });
  beforeEach(async () => {
    await db.query('truncate handled_event, order_change');
  });

  function eventsThat(afterChange: () => Promise<void>): OrderEvents {
    const orders: Orders = {
      apply: (sql, { id }) => sql.query('insert into order_change values ($1)', [id]).then(afterChange),
    };
    return new OrderEvents(new Database(db), orders);
  }
  const changes = async () => (await db.query('select event from order_change')).rows;

  it('changes the order once, even if its duplicate arrives while no lock keeps them apart', async () => {
    const commit = new Checkpoint();
    cleanUp(() => commit.open());
    const first = eventsThat(() => commit.pass()).handleOnce(PAID);
    await commit.arrived();
    const duplicate = eventsThat(async () => {}).handleOnce(PAID);
    commit.open();

    await Promise.all([first, duplicate]);
    expect(await changes()).toEqual([{ event: 'paid' }]);
  });

  it('changes the order once if it fails halfway and is sent again', async () => {
    const failing = eventsThat(() => Promise.reject(new Error('The second write failed.')));
    await expect(failing.handleOnce(PAID)).rejects.toThrow('The second write failed.');

    await eventsThat(async () => {}).handleOnce(PAID);
    expect(await changes()).toEqual([{ event: 'paid' }]);
  });
});

describe('fencing in PostgreSQL', () => {
  let redis: RedisServer;
  let db: Pool;
  let contexts: NestContext[];

  beforeAll(async () => {
    redis = await startRedis();
    db = connect();
    await db.query(await readFile('sample/recipes/fencing-in-postgresql/accounts.sql', 'utf8'));
    const lock = { connection: redis.url, keyPrefix: 'lock:' };
    const providers = [Accounts, { provide: Pool, useValue: db }];
    contexts = await Promise.all([startContext({ lock, providers }), startContext({ lock, providers })]);
  });
  beforeEach(async () => {
    await db.query("truncate account; insert into account (id, balance) values ('shared', 100)");
  });

  const balance = async (): Promise<number> => (await db.query('select balance from account')).rows[0].balance;
  const accounts = (index: number): Accounts => contexts[index]!.app.get(Accounts);

  it('refuses the late write, as the recipe says', async () => {
    process.env.POSTGRES_URL = postgres;
    const lines: string[] = [];
    await showFencing(redis.url, (line) => lines.push(line));
    expect(lines).toEqual([
      'Ada reads 100, and her process is paused until the lease expires',
      'Bob takes 50 and leaves 50',
      'Ada takes 70 and would leave 30, but is refused: there are still 50',
    ]);
  });

  it('refuses the late write even if the later holder has only read', async () => {
    const [hasRead, isRefused] = [deferred(), deferred()];
    let later: Promise<number> | undefined;
    const late = accounts(0).change('shared', async (first) => {
      await redis.command('DEL', 'lock:account:shared');
      later = accounts(1).change('shared', async (current) => {
        hasRead.resolve();
        await isRefused.promise;
        return current - 50;
      });
      await hasRead.promise;
      return first - 70;
    });
    await expect(late).rejects.toThrow('A later holder has account shared');
    isRefused.resolve();
    expect(await later).toBe(50);
    expect(await balance()).toBe(50);
  });

  it('lets a leader change the row twice with one token', async () => {
    const { app, locks } = await startContext({
      lock: { connection: redis.url, keyPrefix: 'lock:', defaults: { reentry: 'share' } },
      providers: [Accounts, { provide: Pool, useValue: db }],
    });
    const withdraw = () => app.get(Accounts).change('shared', async (current) => current - 10);
    const term = new AbortController();

    await locks.lead('account:shared', { signal: term.signal }, () =>
      withdraw()
        .then(withdraw)
        .finally(() => term.abort()),
    );
    expect(await balance()).toBe(80);
  });

  it('the recipe explains that it needs a PostgreSQL server if it has none', async () => {
    delete process.env.POSTGRES_URL;
    await expect(showFencing(redis.url, () => undefined)).rejects.toThrow(
      /^This recipe needs a PostgreSQL server.*POSTGRES_URL=.*$/,
    );
  });
});
