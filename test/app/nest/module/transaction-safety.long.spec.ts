// Deadlocks and lost locks in transactions, in real apps. `test/package/libraries` runs the real database libraries.
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { describe, expect, it } from '@jest/globals';
import { Controller, Injectable, Param, Post } from '@nestjs/common';
import { RedisLockService, WithLock, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import request from 'supertest';
import { BACKENDS } from '../../../support/backends.js';
import { deferred } from '../../../support/deferred.js';
import { startHttpApp } from '../../../support/http-app.js';
import { grant, LEAST_ACL, urlFor } from '../../../support/least-acl.js';
import { startRedis } from '../../../support/redis-server.js';
import { uniqueKey } from '../../../support/unique-key.js';

const transactions = new AsyncLocalStorage<object>();

/** Stands for `@nestjs-cls/transactional`, over a library whose queries cannot be counted. */
@Injectable()
class TransactionHost {
  commits = 0;

  get tx(): unknown {
    return transactions.getStore();
  }

  isTransactionActive(): boolean {
    return transactions.getStore() !== undefined;
  }

  async withTransaction(work: () => unknown): Promise<void> {
    await transactions.run({}, work);
    this.commits += 1;
  }
}

async function startBank(lock: RedisLockModuleOptions = {}, betweenAccounts = async (): Promise<void> => undefined) {
  @Controller()
  class Bank {
    constructor(
      private readonly host: TransactionHost,
      private readonly locks: RedisLockService,
    ) {}

    @Post('transfers/:from/:to')
    async transfer(@Param('from') from: string, @Param('to') to: string): Promise<void> {
      await this.host.withTransaction(async () => {
        await this.locks.withLock(`account:${from}`, () => undefined);
        await betweenAccounts();
        await this.locks.withLock(`account:${to}`, () => undefined);
      });
    }

    @Post('guarded/:id')
    @WithLock('account:{0}')
    async guarded(@Param('id') id: string): Promise<void> {
      await this.host.withTransaction(() => this.locks.forceRelease(`account:${id}`));
    }

    @Post('exempt/:id')
    @WithLock('account:{0}', { transaction: false })
    async exempt(@Param('id') id: string): Promise<void> {
      await this.host.withTransaction(() => this.locks.forceRelease(`account:${id}`));
    }
  }

  const started = await startHttpApp({ lock, controllers: [Bank], providers: [TransactionHost] });
  return { ...started, host: started.app.get(TransactionHost) };
}

async function withLeastPermissions(): Promise<string> {
  const server = await startRedis();
  await grant(server, LEAST_ACL.server);
  return urlFor(server);
}

it.each(Object.entries({ ...BACKENDS, 'a server with the least permissions': withLeastPermissions }))(
  'on %s, one client of a deadlock gets a 409 without a key, and the other commits',
  async (_, start) => {
    const lock = { connection: await start(), keyPrefix: 'lock:', defaults: { wait: Infinity } };
    const accounts = [uniqueKey('a'), uniqueKey('b')];
    const hasFirst = [deferred(), deferred()];
    const meet = (index: number) => (): Promise<void> => (hasFirst[index]!.resolve(), hasFirst[1 - index]!.promise);
    const banks = [await startBank(lock, meet(0)), await startBank(lock, meet(1))];

    const responses = await Promise.all(
      banks.map(({ url }, index) => request(url).post(`/transfers/${accounts[index]}/${accounts[1 - index]}`)),
    );

    expect(responses.map(({ status }) => status).sort((one, other) => one - other)).toEqual([201, 409]);
    expect(responses.map(({ text }) => text).join()).not.toContain('account');
    expect(banks[0]!.host.commits + banks[1]!.host.commits).toBe(1);
  },
);

describe('after the loss of its lock, a transaction', () => {
  it.each([
    ['guarded', 424, 0],
    ['exempt', 201, 1],
  ])('in the %s handler gets a %i, and has %i commits', async (route, status, commits) => {
    const { url, host } = await startBank();

    await request(url).post(`/${route}/7`).expect(status);
    expect(host.commits).toBe(commits);
  });

  it('in a job commits', async () => {
    const { locks, host } = await startBank();

    await locks.runOnce('export', { due: new Date() }, () => host.withTransaction(() => locks.forceRelease('export')));
    expect(host.commits).toBe(1);
  });

  it('in a leader commits', async () => {
    const { locks, host } = await startBank();
    const stop = new AbortController();

    await locks.lead('feed', { signal: stop.signal }, async ({ signal }) => {
      const saving = host.withTransaction(() => Promise.all([once(signal, 'abort'), locks.forceRelease('feed')]));
      await saving.finally(() => stop.abort());
    });
    expect(host.commits).toBe(1);
  });
});
