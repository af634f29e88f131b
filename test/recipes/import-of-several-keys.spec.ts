import { beforeEach, expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { LockLostError, WithLock } from 'nestjs-redis-lock';
import { Accounts } from '../../sample/recipes/import-of-several-keys/accounts.js';
import { BookingImport, type Booking } from '../../sample/recipes/import-of-several-keys/booking-import.js';
import { Checkpoint } from '../support/checkpoint.js';
import { cleanUp } from '../support/clean-up.js';
import { startContext, type NestContext } from '../support/nest-context.js';
import { untilWaiting } from '../support/until-waiting.js';

/** The recipe, with the common key that its page recommends for more than 100 accounts. */
@Injectable()
class LargeImport {
  constructor(private readonly accounts: Accounts) {}

  @WithLock('accounts', { wait: 60_000 })
  async book(bookings: readonly Booking[]): Promise<void> {
    const balances = await this.accounts.read(bookings.flatMap(({ from, to }) => [from, to]));
    for (const { from, to, cents } of bookings) {
      balances.set(from, balances.get(from)! - cents);
      balances.set(to, balances.get(to)! + cents);
    }
    await this.accounts.write(balances);
  }

  @WithLock('accounts', { wait: 60_000 })
  async deposit(name: string, cents: number): Promise<void> {
    const balances = await this.accounts.read([name]);
    await this.accounts.write(balances.set(name, balances.get(name)! + cents));
  }
}

const toBob = (lines: number, senders: number): Booking[] =>
  Array.from({ length: lines }, (_, line) => ({ from: `sender-${line % senders}`, to: 'Bob', cents: 1 }));

let stored: Map<string, number>;
let afterRead: Checkpoint;
let nest: NestContext;

beforeEach(async () => {
  [stored, afterRead] = [new Map(), new Checkpoint()];
  const accounts: Accounts = {
    async read(names) {
      const balances = new Map(names.map((name) => [name, stored.get(name) ?? 0]));
      await afterRead.pass();
      return balances;
    },
    write: async (balances) => balances.forEach((cents, name) => stored.set(name, cents)),
  };
  nest = await startContext({ providers: [BookingImport, LargeImport, { provide: Accounts, useValue: accounts }] });
  cleanUp(() => afterRead.open());
});

it.each([0, 500])('books a file of %i lines for up to 100 accounts', async (lines) => {
  afterRead.open();
  await nest.app.get(BookingImport).book(toBob(lines, 99));
  expect(stored.get('Bob') ?? 0).toBe(lines);
});

it('does not lose a deposit during an import of 150 accounts, if both take the common key', async () => {
  const booked = nest.app.get(LargeImport).book(toBob(149, 149));
  await afterRead.arrived();
  const deposited = nest.app.get(LargeImport).deposit('Bob', 1_000);
  await untilWaiting(nest.locks, 'accounts');

  afterRead.open();
  await Promise.all([booked, deposited]);
  expect(stored.get('Bob')).toBe(1_149);
});

it('does not write a deposit that has lost its lock', async () => {
  const deposited = nest.app.get(BookingImport).deposit('Bob', 1);
  await afterRead.arrived();
  await nest.locks.forceRelease('account:Bob');

  afterRead.open();
  await expect(deposited).rejects.toThrow(LockLostError);
  expect(stored.size).toBe(0);
});
