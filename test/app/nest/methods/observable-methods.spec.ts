import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { runInThisContext } from 'node:vm';
import { Injectable } from '@nestjs/common';
import { CurrentLock, RedisLockService, WithLock, type Lock } from 'nestjs-redis-lock';
import * as rx from 'rxjs';
import { firstValueFrom, lastValueFrom, Observable, of, Subject } from 'rxjs';
import { collectGarbage } from '../../../support/collect-garbage.js';
import { eventually } from '../../../support/eventually.js';
import { trace, wrapping } from '../../../support/neighbours.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { untilWaiting } from '../../../support/until-waiting.js';

type Make = (lock?: Lock) => Observable<unknown>;

const tenant = new AsyncLocalStorage<string>();

class AwaitableReply extends Observable<string> {
  then(onValue: (value: string) => unknown): unknown {
    return onValue('awaited');
  }
}

/** Each test passes the body of the method. */
@Injectable()
class Rates {
  @WithLock('rate')
  declared(make: Make, @CurrentLock() lock?: Lock): Observable<unknown> {
    return make(lock);
  }

  @WithLock('rate', { wait: 0 })
  impatient(make: Make): Observable<unknown> {
    return make();
  }

  @WithLock('rate', { wait: 0, onBusy: 'skip' })
  skipping(): Observable<unknown> {
    return of('ran');
  }

  @WithLock('rate', { wait: 0, onBusy: ({ args }) => args[0] })
  withFallback(_fallback: unknown): Observable<unknown> {
    return of('ran');
  }

  @WithLock('rate', { onLost: 'reject' })
  strict(make: Make): Observable<unknown> {
    return make();
  }

  @WithLock('rate', { reentry: 'share' })
  sharing(): Observable<unknown> {
    return of('shared');
  }

  @WithLock(() => `rate:${tenant.getStore()}`)
  ofTenant(make: Make): Observable<unknown> {
    return make();
  }

  @WithLock('rate')
  inferred(error: Error) {
    return Promise.reject(error);
  }

  @WithLock('rate')
  forgotten(): Observable<unknown> {
    return of('ran');
  }

  @WithLock('rate')
  undeclared(make: Make) {
    return make();
  }

  @WithLock('upper')
  @WithLock('rate')
  undeclaredTwice(make: Make) {
    return make();
  }

  @WithLock('rate')
  undeclaredByInterface(make: Make): rx.Subscribable<unknown> {
    return make();
  }

  @WithLock('rate')
  awaitable(): AwaitableReply {
    return new AwaitableReply();
  }

  @wrapping((call, args) => {
    const result = call(args) as { subscribe?: unknown; pipe?: () => unknown };
    return typeof result.subscribe === 'function' ? result.pipe?.() : result;
  })
  @WithLock('rate')
  promised(): Promise<string> {
    return Promise.resolve('ran');
  }
}

/** Jest gives a spec a copy of `process`, which gets no events. */
const realProcess = runInThisContext('process') as NodeJS.Process;

let nest: NestContext;
let locks: RedisLockService;
let rates: Rates;

beforeEach(async () => {
  nest = await startContext({ providers: [Rates] });
  locks = nest.locks;
  rates = nest.app.get(Rates);
});

const isFree = async (): Promise<boolean> => (await locks.inspect('rate')) === null;
const allOf = (values: Observable<unknown>): Promise<unknown[]> => lastValueFrom(values.pipe(rx.toArray()));

describe("a provider's method that declares an Observable", () => {
  it('runs once for each subscription, under a lock of its own', async () => {
    const tokens = rates.declared((lock) => of(lock?.fencingToken));
    expect(tokens).toBeInstanceOf(Observable);
    expect(await isFree()).toBe(true);

    const [first, second] = await Promise.all([lastValueFrom(tokens), lastValueFrom(tokens)]);
    expect(second).toBeGreaterThan(first as number);
  });

  it.each<[string, (source: Subject<number>, subscription: rx.Subscription) => void]>([
    ['completes', (source) => source.complete()],
    ['fails', (source) => source.error(new Error('failed'))],
    ['is unsubscribed', (_, subscription) => subscription.unsubscribe()],
  ])('holds the lock until the Observable %s, and during its teardown', async (_, end) => {
    const source = new Subject<number>();
    const seen: unknown[] = [];
    const make: Make = (lock) => source.pipe(rx.finalize(() => seen.push({ isHeld: lock?.isHeld })));
    const subscription = rates.declared(make).subscribe({ next: (value) => seen.push(value), error: () => undefined });
    await eventually(() => source.observed);

    source.next(1);
    await eventually(() => seen.length === 1);
    expect(await isFree()).toBe(false);

    end(source, subscription);
    await eventually(isFree);
    expect(seen).toEqual([1, { isHeld: true }]);
  });

  it('takes a subscriber that leaves out of the queue, and does not run', async () => {
    const lock = await locks.acquire('rate');
    let runs = 0;
    const subscription = rates.declared(() => of((runs += 1))).subscribe();
    await untilWaiting(locks, 'rate');

    subscription.unsubscribe();
    await untilWaiting(locks, 'rate', 0);
    await lock.release();
    expect(await lastValueFrom(rates.declared(() => of(runs)))).toBe(0);
  });

  it('neither runs nor keeps a free lock if its subscriber leaves at once', async () => {
    let runs = 0;
    const subscription = rates.declared(() => of((runs += 1))).subscribe();
    subscription.unsubscribe();

    expect(await lastValueFrom(rates.declared(() => of(runs)))).toBe(0);
  });

  it('passes on the values before an error, and an error that the method throws', async () => {
    const error = new Error('failed');
    const failing = rates.declared(() =>
      rx.concat(
        of(1, 2),
        rx.throwError(() => error),
      ),
    );
    expect(await allOf(failing.pipe(rx.catchError((caught) => of(caught))))).toEqual([1, 2, error]);

    const throwing = rates.declared(() => {
      throw error;
    });
    await expect(lastValueFrom(throwing)).rejects.toBe(error);
    expect(await isFree()).toBe(true);
  });

  it('has released the lock when its only value arrives', async () => {
    const lock = (await firstValueFrom(rates.declared((given) => of(given)))) as Lock;
    expect(lock.isHeld).toBe(false);

    const twice = rates.impatient(() => of(1)).pipe(rx.switchMap(() => rates.impatient(() => of(2))));
    expect(await allOf(twice.pipe(rx.repeat(2)))).toEqual([2, 2]);
  });

  it('stops a source that emits without a pause when the subscriber has enough', async () => {
    let emitted = 0;
    const values = rates.declared(() => rx.range(0, 100_000).pipe(rx.tap(() => (emitted += 1))));

    expect(await allOf(values.pipe(rx.take(2)))).toEqual([0, 1]);
    expect(emitted).toBeLessThan(10);
  });

  it('keeps the order of values if the subscriber makes the source emit', async () => {
    const source = new Subject<number>();
    const values: unknown[] = [];
    rates
      .declared(() => source.pipe(rx.take(3)))
      .subscribe((value) => {
        values.push(value);
        if (value === 1) source.next(3);
      });
    await eventually(() => source.observed);

    source.next(1);
    source.next(2);
    await eventually(() => values.length === 3);
    expect(values).toEqual([1, 2, 3]);
  });

  it('shows its lock to the method, its operators and its teardown, but not to the subscriber', async () => {
    const keys: unknown[] = [];
    const note = (): void => void keys.push(locks.current()?.key);
    const make: Make = () => (note(), rx.concat(rx.timer(1), rx.NEVER).pipe(rx.tap(note), rx.finalize(note)));

    await firstValueFrom(rates.declared(make).pipe(rx.tap(note)));
    expect(keys).toEqual(['rate', 'rate', undefined, 'rate']);
  });

  it('follows the option reentry when it subscribes to another method with its key', async () => {
    expect(await lastValueFrom(rates.declared(() => rates.sharing()))).toBe('shared');

    const nested = rates.declared(() => rates.declared(() => of(1)));
    await expect(lastValueFrom(nested)).rejects.toMatchObject({ code: 'LOCK_REENTRY' });
  });

  it('follows the option onBusy', async () => {
    await using _ = await locks.acquire('rate');

    await expect(lastValueFrom(rates.impatient(() => of(1)))).rejects.toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
    expect(await allOf(rates.skipping())).toEqual([undefined]);
    expect(await allOf(rates.withFallback('cached'))).toEqual(['cached']);
    expect(await allOf(rates.withFallback(of(1, 2)))).toEqual([1, 2]);
  });

  it.each<[string, Observable<unknown>]>([
    ['its next value', rx.concat(of(1), rx.NEVER)],
    ['its completion', rx.EMPTY],
  ])("fails in place of %s after a loss, with onLost: 'reject'", async (_, rest) => {
    const make: Make = () => rx.from(locks.forceRelease('rate')).pipe(rx.switchMap(() => rest));

    await expect(firstValueFrom(rates.strict(make))).rejects.toMatchObject({ code: 'LOCK_LOST' });
  });

  it('warns once if its Observable is dropped without a subscription, but not about a step that concat() leaves out', async () => {
    await firstValueFrom(rx.concat(rates.skipping(), rates.skipping()));
    rates.forgotten();
    rates.forgotten();

    await eventually(() => (collectGarbage(), nest.log.at('warn').length > 0));
    await nextTurn();
    expect(nest.log.at('warn')).toEqual([expect.stringContaining('Rates.forgotten')]);
  });

  it('warns without the garbage collector if its Observable is awaited like a promise', async () => {
    await lastValueFrom(await Promise.resolve(rates.skipping()));
    const kept = await Promise.resolve(rates.sharing());

    await eventually(() => nest.log.at('warn').length > 0);
    expect(nest.log.at('warn')).toEqual([expect.stringContaining('Rates.sharing')]);
    expect(await lastValueFrom(kept)).toBe('shared');
  });

  it('runs with its key function in the async context of the call, and subscribes in that of the subscriber', async () => {
    const make: Make = () =>
      rx.concat(
        of(tenant.getStore(), locks.current()?.key),
        rx.defer(() => of(tenant.getStore())),
      );
    const values = tenant.run('north', () => rates.ofTenant(make));

    expect(await tenant.run('operator', () => allOf(values))).toEqual(['north', 'rate:north', 'operator']);
  });
});

describe("a provider's method that returns an Observable without declaring it", () => {
  const REMEDY = /Rates\.undeclared.*return type Observable/u;
  const unhandled: unknown[] = [];
  const onUnhandled = (reason: unknown): void => void unhandled.push(reason);

  beforeAll(() => void realProcess.on('unhandledRejection', onUnhandled));
  afterAll(() => void realProcess.off('unhandledRejection', onUnhandled));

  /** Checks that the refused call has released its locks, and has caused no unhandled rejection. */
  async function expectCleanEnd(): Promise<void> {
    await locks.withLock('upper', () => locks.withLock('rate', () => undefined));
    await nextTurn();
    expect(unhandled).toEqual([]);
  }

  describe.each<[string, (make: Make) => Observable<unknown>]>([
    ['alone', (make) => rates.undeclared(make)],
    ['under two locks', (make) => rates.undeclaredTwice(make)],
    ['with an interface as its type', (make) => rates.undeclaredByInterface(make) as Observable<unknown>],
    ['under a tracer', (make) => (trace(rates) as Rates).undeclared(make)],
  ])('%s', (_, call) => {
    it.each(['pipe', 'subscribe'] as const)('has no %s(), and logs the remedy', async (member) => {
      expect(() => call(() => of(1))[member]()).toThrow(TypeError);

      await expectCleanEnd();
      expect(nest.log.at('error')).toEqual([expect.stringMatching(REMEDY)]);
    });

    it('logs the remedy too if the call fails before it has shown its Observable', async () => {
      await locks.withLock('rate', async () => {
        expect(() => call(() => of(1)).pipe()).toThrow(TypeError);
        await eventually(() => nest.log.at('error').length > 0);
      });

      await expectCleanEnd();
      expect(nest.log.at('error')).toEqual([expect.stringMatching(REMEDY)]);
    });

    it('fails with the remedy inside an operator', async () => {
      await expect(lastValueFrom(of(1).pipe(rx.switchMap(() => call(() => of(2)))))).rejects.toThrow(REMEDY);
      await expectCleanEnd();
    });

    it('logs the remedy if its caller drops the result', async () => {
      call(() => of(1));

      await expectCleanEnd();
      expect(nest.log.at('error')).toEqual([expect.stringMatching(REMEDY)]);
    });
  });
});

it('an Observable that can be awaited counts as a promise', async () => {
  expect(await rates.awaitable()).toBe('awaited');
});

it('a promise without a declared type has no members of an Observable, and its error only goes to its caller', async () => {
  const error = new Error('failed');
  const result = rates.inferred(error);

  for (const member of ['pipe', 'subscribe']) {
    expect([member in result, Reflect.get(result, member)]).toEqual([false, undefined]);
  }
  await expect(result).rejects.toBe(error);
  expect(nest.log.at('error')).toEqual([]);
});

it('a method that declares a promise does not look like an Observable to other decorators', async () => {
  expect(await rates.promised()).toBe('ran');
});
