// Follows docs/transactions.md on PostgreSQL, with two replicas.
import type { Server } from 'node:http';
import { promisify } from 'node:util';
import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { RequestTimeoutException, type INestApplication, type Provider } from '@nestjs/common';
import { Pool } from 'pg';
import { race, Subject } from 'rxjs';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { PLATFORMS, startHttpApp, type HttpApp, type HttpAppOptions } from '../../support/http-app.js';
import { startPostgres } from '../../support/postgres.js';
import { uniqueKey } from '../../support/unique-key.js';
import { untilWaiting } from '../../support/until-waiting.js';
import { Bank } from './bank.js';
import { ARGUMENT_IN_INTERCEPTOR, IN_DECORATOR, IN_INTERCEPTOR, IN_METHOD, PLACEMENTS } from './placements.js';

const POOL_SIZE = 5;

let connectionString: string;
let bank: Bank;
let keyPrefix: string;

beforeAll(async () => {
  connectionString = await startPostgres();
});

beforeEach(async () => {
  const pool = new Pool({ connectionString, max: POOL_SIZE });
  cleanUp(() => pool.end());
  await pool.query('drop table if exists account; create table account as select 1 as id, 0 as balance');
  bank = new Bank(pool);
  keyPrefix = `${uniqueKey('bank')}:`;
});

function startBank({ imports = [], ...options }: HttpAppOptions, ...more: Provider[]): Promise<HttpApp> {
  const providers = [{ provide: Bank, useValue: bank }, ...more];
  const bankModule = { module: class BankModule {}, global: true, providers, exports: [Bank] };
  const lock = { keyPrefix, defaults: { wait: 60_000 } };
  return startHttpApp({ ...options, imports: [bankModule, ...imports], lock });
}

describe.each(PLATFORMS)('on $platform', ({ adapter }) => {
  const start = (options: HttpAppOptions): Promise<HttpApp> => startBank({ ...options, adapter });

  describe.each(PLACEMENTS)('a transaction from $opener', ({ right, wrong }) => {
    it.each([
      { outcome: "keeps both deposits in the guide's placement", options: right, balance: 2 },
      { outcome: 'loses a deposit in the wrong placement', options: wrong, balance: 1 },
    ])('$outcome', async ({ options, balance }) => {
      const [first, second] = [await start(options), await start(options)];

      const statuses = await Promise.all([deposit(first), depositDuringCommit(first, second)]);

      expect(statuses).toEqual([201, 201]);
      expect(await finalBalance()).toBe(balance);
    });

    it('keeps both deposits if the first client disconnects', async () => {
      const [first, second] = [await start(right), await start(right)];
      const server = first.app.getHttpServer() as Server;
      const abandoned = deposit(first).catch(() => 'disconnected');
      await bank.afterRead.arrived();

      server.closeAllConnections();
      expect(await abandoned).toBe('disconnected');
      await eventually(async () => (await promisify(server.getConnections).call(server)) === 0);
      await depositDuringCommit(first, second);

      expect(await finalBalance()).toBe(2);
    });

    it('stores 30 concurrent deposits over one connection', async () => {
      await depositThirtyTimes(await start(right), await start(right));

      expect(await finalBalance()).toBe(30);
      expect(bank.pool.totalCount).toBe(1);
    });
  });

  it.each([
    { opener: 'the method', options: IN_METHOD, balance: 2 },
    { opener: 'a decorator', options: IN_DECORATOR, balance: 2 },
    { opener: 'an interceptor', options: IN_INTERCEPTOR, balance: 1 },
  ])('after a timeout, a transaction from $opener keeps $balance of 2 deposits', async ({ options, balance }) => {
    const timeout = new Subject<never>();
    const configure = (app: INestApplication) =>
      app.useGlobalInterceptors({ intercept: (_, next) => race(next.handle(), timeout) });
    const [first, second] = [await start({ ...options, configure }), await start(options)];
    const slow = deposit(first);
    await bank.afterRead.arrived();

    timeout.error(new RequestTimeoutException());
    expect(await slow).toBe(408);
    await depositDuringCommit(first, second);

    expect(await finalBalance()).toBe(balance);
  });

  it('with {0} below an interceptor, waiting requests fill the pool', async () => {
    const replica = await start(ARGUMENT_IN_INTERCEPTOR);
    const deposits = Array.from({ length: POOL_SIZE + 1 }, () => deposit(replica));

    await eventually(async () => (await replica.locks.inspect('account:1'))?.waiting === POOL_SIZE - 1);
    expect(await eventually(() => bank.pool.waitingCount)).toBe(1);

    bank.afterRead.open();
    bank.beforeCommit.open();
    await Promise.all(deposits);
  });

  it("the guide's key function gives a 400 for an ID that is not a number", async () => {
    expect(await deposit(await start(IN_INTERCEPTOR), 'abc')).toBe(400);
  });
});

// These tests come last, because the hooks stay on the classes of pg.
describe.each(PLATFORMS)('on $platform, with the pool as a provider,', ({ adapter }) => {
  const start = (options: HttpAppOptions): Promise<HttpApp> =>
    startBank({ ...options, adapter }, { provide: Pool, useValue: bank.pool });

  it.each(PLACEMENTS)(
    'a transaction from $opener keeps both deposits in the other placement too',
    async ({ wrong }) => {
      const [first, second] = [await start(wrong), await start(wrong)];

      expect(await Promise.all([deposit(first), depositDuringCommit(first, second)])).toEqual([201, 201]);
      expect(await finalBalance()).toBe(2);
    },
  );
});

async function deposit({ url }: HttpApp, id = '1'): Promise<number> {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"amount":1}' };
  return (await fetch(`${url}/${id}/deposits`, request)).status;
}

/** Delays the commit of `first` until a deposit to `second` has read the balance, or has to wait for the lock. */
async function depositDuringCommit(first: HttpApp, second: HttpApp): Promise<number> {
  bank.afterRead.open();
  await bank.beforeCommit.arrived();
  // If `first` has sent a release, Redis executes it before this command.
  const isHeld = (await first.locks.inspect('account:1')) !== null;

  const status = deposit(second, '01');
  await (isHeld ? untilWaiting(second.locks, 'account:1') : bank.afterRead.arrived(2));
  bank.beforeCommit.open();
  return status;
}

async function depositThirtyTimes(first: HttpApp, second: HttpApp): Promise<void> {
  bank.afterRead.open();
  bank.beforeCommit.open();
  await Promise.all(Array.from({ length: 15 }, () => [deposit(first), deposit(second, '01')]).flat());
}

/** The balance after all transactions have ended. */
async function finalBalance(): Promise<number> {
  await eventually(() => bank.pool.idleCount === bank.pool.totalCount);
  const { rows } = await bank.pool.query<{ balance: number }>('select balance from account');
  return rows[0]!.balance;
}
