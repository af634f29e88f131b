// Tests the manual's advice about lock options, and shows the mistakes that the advice prevents.
import { once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter';
import { LockNotAcquiredError, WithLock, type Lock } from 'nestjs-redis-lock';
import { config, Observable, of } from 'rxjs';
import { Checkpoint } from '../../support/checkpoint.js';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { startContext } from '../../support/nest-context.js';

let balance: number;

beforeEach(() => {
  balance = 0;
});

async function addOne(): Promise<void> {
  const read = balance;
  await nextTurn();
  balance = read + 1;
}

describe('a burst of 100 events', () => {
  @Injectable()
  class Listener {
    @OnEvent('deposit')
    @WithLock('account')
    async onDeposit() {
      await addOne();
    }
  }

  async function emitBurst(maxWaiters: number): Promise<void> {
    const imports = [EventEmitterModule.forRoot()];
    const { app } = await startContext({ imports, providers: [Listener], lock: { maxWaiters } });
    await Promise.all(Array.from({ length: 100 }, () => app.get(EventEmitter2).emitAsync('deposit')));
  }

  it('is handled if maxWaiters is above it', async () => {
    await emitBurst(101);
    expect(balance).toBe(100);
  });

  it('is partly lost if maxWaiters is below it', async () => {
    await emitBurst(20);
    expect(balance).toBe(21);
  });
});

describe("five calls with reentry: 'share'", () => {
  @Injectable()
  class Account {
    @WithLock('account', { reentry: 'share' })
    async deposit() {
      await addOne();
    }

    @WithLock('account')
    async oneAtATime() {
      for (let count = 0; count < 5; count += 1) await this.deposit();
    }

    @WithLock('account')
    async allAtOnce() {
      await Promise.all(Array.from({ length: 5 }, () => this.deposit()));
    }
  }

  it.each(['oneAtATime', 'allAtOnce'] as const)('keep all deposits in %s()', async (method) => {
    const { app } = await startContext({ providers: [Account] });
    await app.get(Account)[method]();
    expect(balance).toBe(5);
  });
});

it.each([
  { way: 'stops on the signal', stops: true, holders: 1 },
  { way: 'ignores the signal', stops: false, holders: 2 },
])('after maxHold, work that $way leaves $holders holder(s) at a time', async ({ stops, holders }) => {
  const { locks } = await startContext({});
  const work = new Checkpoint();
  const hang = ({ signal }: Lock): Promise<void> => {
    if (stops) void once(signal, 'abort').then(() => work.letOne());
    return work.pass();
  };
  const first = locks.withLock('printer', { maxHold: 500, ttl: 1_000 }, hang);
  await work.arrived();

  const second = locks.withLock('printer', () => work.pass());
  await work.arrived(2);
  work.open();
  await Promise.all([first, second]);

  expect(work.mostInside).toBe(holders);
});

describe('a refused Observable', () => {
  @Injectable()
  class Notifier {
    @WithLock('notice', { wait: 0 })
    notify(): Observable<string> {
      return of('sent');
    }
  }

  it.each([
    { way: 'an error callback', hasCallback: true, outcome: 'handled' },
    { way: 'a bare subscribe()', hasCallback: false, outcome: 'uncaught' },
  ])('is $outcome with $way', async ({ hasCallback, outcome }) => {
    const errors: [string, unknown][] = [];
    // Without this hook, RxJS throws the error from a timer, which ends the process.
    config.onUnhandledError = (error) => void errors.push(['uncaught', error]);
    cleanUp(() => (config.onUnhandledError = null));
    const { app, locks } = await startContext({ providers: [Notifier] });
    await using _lock = await locks.acquire('notice');

    const observer = hasCallback ? { error: (error: unknown) => void errors.push(['handled', error]) } : {};
    app.get(Notifier).notify().subscribe(observer);

    expect(await eventually(() => errors[0])).toEqual([outcome, expect.any(LockNotAcquiredError)]);
  });
});
