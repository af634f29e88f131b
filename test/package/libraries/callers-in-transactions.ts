// Tests which locks cause a warning if they are acquired inside a caller's transaction. Each library runs these cases.
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Controller, Post, UseInterceptors, type ModuleMetadata, type NestInterceptor } from '@nestjs/common';
import { WithLock, type Lock } from 'nestjs-redis-lock';
import { from, lastValueFrom } from 'rxjs';
import { deferred } from '../../support/deferred.js';
import type { App } from './start-app.js';

export type InTransaction = <T>(work: () => Promise<T>) => Promise<T>;

type Bank = App & { readonly inTransaction: InTransaction };
type Case = (bank: Bank) => Promise<unknown>;

const work = async () => {};

const WRONG: Record<string, Case> = {
  'withLock()': ({ locks, inTransaction }) => inTransaction(() => locks.withLock(['a', 'b'], work)),
  'a transaction in the lock that joins': ({ locks, inTransaction }) =>
    inTransaction(() => locks.withLock('a', () => inTransaction(work))),
  'a release in another async context': async ({ locks, inTransaction }) => {
    const acquired = deferred<Lock>();
    const released = acquired.promise.then((lock) => lock.release());
    await inTransaction(async () => {
      acquired.resolve(await locks.acquire('a'));
      await released;
    });
  },
};

const RIGHT: Record<string, Case> = {
  'a transaction in the lock': ({ locks, inTransaction }) => locks.withLock('a', () => inTransaction(work)),
  'a shared lock': ({ locks, inTransaction }) =>
    locks.withLock('a', () => inTransaction(() => locks.withLock('a', { reentry: 'share' }, work))),
  'an outer lock': ({ locks, inTransaction }) =>
    locks.withLock('b', () => inTransaction(() => locks.withLock('a', work))),
  'an outer lock of acquire()': async ({ locks, inTransaction }) => {
    const outer = await locks.acquire('b');
    await inTransaction(() => locks.withLock('a', work));
    await outer.release();
  },
  'a release after the commit': async ({ locks, inTransaction }) => {
    await (await inTransaction(() => locks.acquire('a'))).release();
    await (await inTransaction(() => inTransaction(() => locks.acquire('a')))).release();
  },
  'a release after the rollback': async ({ locks, inTransaction }) => {
    const acquired = deferred<Lock>();
    const fail = async () => {
      acquired.resolve(await locks.acquire('a'));
      throw new Error('No funds.');
    };
    await assert.rejects(inTransaction(fail), /No funds/u);
    await (await acquired.promise).release();
  },
  'work that outlasts the transaction': async ({ locks, inTransaction }) => {
    const committed = deferred();
    const detach = async () => ({ done: committed.promise.then(() => locks.withLock('a', work)) });
    const detached = [await inTransaction(detach), await inTransaction(() => inTransaction(detach))];
    committed.resolve();
    await Promise.all(detached.map(({ done }) => done));
  },
};

export function testCallers(start: (t: TestContext, parts: ModuleMetadata) => Promise<Bank>) {
  for (const [cases, count] of [
    [WRONG, 1],
    [RIGHT, 0],
  ] as const) {
    for (const [name, play] of Object.entries(cases)) {
      test(`${name} causes ${count} warnings`, async (t) => {
        const bank = await start(t, {});

        await play(bank);
        await play(bank);
        assert.equal(bank.warnings.length, count, `The warnings are: ${bank.warnings.join('\n')}`);
      });
    }
  }

  test('a handler only causes a warning if the interceptor with the transaction is outside its lock', async (t) => {
    const transaction: NestInterceptor = {
      intercept: (_, next) => from(bank.inTransaction(() => lastValueFrom(next.handle()))),
    };
    @Controller()
    class Orders {
      @Post('right')
      @UseInterceptors(transaction)
      @WithLock('a')
      async right() {}

      @Post('wrong')
      @WithLock('a')
      @UseInterceptors(transaction)
      async wrong() {}
    }
    const bank: Bank = await start(t, { controllers: [Orders] });

    for (const path of ['right', 'wrong', 'wrong']) assert.equal((await bank.request('POST', path)).status, 201);
    assert.equal(bank.warnings.length, 1, `The warnings are: ${bank.warnings.join('\n')}`);
    assert.match(bank.warnings[0], /Orders\.wrong/u);
  });
}
