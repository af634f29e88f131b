import { beforeEach, describe, expect, it } from '@jest/globals';
import { LockLostError } from 'nestjs-redis-lock';
import { Accounts } from '../../sample/recipes/import-of-several-keys/accounts.js';
import { BookingImport } from '../../sample/recipes/import-of-several-keys/booking-import.js';
import { startContext, type NestContext } from '../support/nest-context.js';
import { untilWaiting } from '../support/until-waiting.js';

describe('an import of bookings', () => {
  const BOOKINGS = [{ from: 'Ada', to: 'Bob', cents: 1 }];
  let written: unknown[];
  let whenRead: () => Promise<unknown>;
  let nest: NestContext;

  beforeEach(async () => {
    written = [];
    whenRead = () => Promise.resolve();
    const accounts: Accounts = {
      read: async (names) => {
        await whenRead();
        return new Map(names.map((name) => [name, 0]));
      },
      write: async (changed) => void written.push(...changed),
    };
    nest = await startContext({ providers: [BookingImport, { provide: Accounts, useValue: accounts }] });
  });

  it('locks no account while it waits for another one', async () => {
    const { app, locks } = nest;
    const bob = await locks.acquire('account:Bob');
    const waiting = app.get(BookingImport).book(BOOKINGS);
    await untilWaiting(locks, 'account:Bob');
    expect(await (await locks.tryAcquire('account:Ada'))?.release()).toBe('released');
    await bob.release();
    await waiting;
    expect(written).toEqual([
      ['Ada', -1],
      ['Bob', 1],
    ]);
  });

  it('writes nothing when a lock was lost', async () => {
    whenRead = () => nest.locks.forceRelease('account:Ada');
    await expect(nest.app.get(BookingImport).book(BOOKINGS)).rejects.toThrow(LockLostError);
    expect(written).toEqual([]);
  });
});
