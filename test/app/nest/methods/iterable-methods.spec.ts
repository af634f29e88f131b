import { afterEach, beforeAll, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { GoneException, Injectable } from '@nestjs/common';
import { transform } from '@swc/core';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { applyDecorators, naive } from '../../../support/apply-decorators.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { startModule } from '../../../support/start-module.js';
import { rejection } from '../../../support/watch.js';

const failure = new GoneException('its own');
let cleanedUp: number;

beforeEach(() => {
  cleanedUp = 0;
});

async function all<T>(rows: AsyncIterable<T>): Promise<T[]> {
  const values: T[] = [];
  for await (const row of rows) values.push(row);
  return values;
}

async function readOne(rows: AsyncIterable<unknown>): Promise<void> {
  let count = 0;
  for await (const _ of rows) if ((count += 1) === 1) break;
}

@Injectable()
class Rows {
  constructor(private readonly locks: RedisLockService) {}

  @WithLock('rows', { wait: 0, onLost: 'reject' })
  async *read(): AsyncGenerator<string, string, string | undefined> {
    try {
      const sent = yield `first under ${this.locks.current()?.key}`;
      yield `${sent} under ${this.locks.current()?.key}`;
    } catch (error) {
      yield `after ${String(error)} under ${this.locks.current()?.key}`;
    } finally {
      cleanedUp += 1;
    }
    return 'the end';
  }

  @WithLock('rows')
  async *fail(): AsyncGenerator<string> {
    yield await Promise.resolve('one');
    throw failure;
  }

  @WithLock('rows', { wait: 0, onBusy: 'skip' })
  async *skip(): AsyncGenerator<string> {
    yield await Promise.resolve('ran');
  }

  @WithLock('rows', {
    wait: 0,
    async *onBusy() {
      yield await Promise.resolve('instead');
    },
  })
  async *instead(): AsyncGenerator<string> {
    yield await Promise.resolve('ran');
  }
}

type Key = string | undefined;

/** Like the queries of Prisma, knex and Mongoose, which only run when `then()` is called. */
class Query implements PromiseLike<Key> {
  runs = 0;

  constructor(private readonly run: () => Key) {}

  then: PromiseLike<Key>['then'] = (onValue, onError) => {
    this.runs += 1;
    return Promise.resolve().then(this.run).then(onValue, onError);
  };
}

@Injectable()
class Customers {
  query = new Query(() => this.key());

  constructor(private readonly locks: RedisLockService) {}

  /** Returns a promise that is also iterable, like the lists of Stripe. */
  @WithLock('customers')
  list(): Promise<Key> & AsyncIterable<Key> {
    const pages = this.pages();
    return Object.assign(Promise.resolve(this.key()), { [Symbol.asyncIterator]: () => pages });
  }

  /** Returns an iterator with `next()` alone. */
  @WithLock('customers')
  bare(): AsyncIterable<Key> {
    let left = 2;
    const next = async (): Promise<IteratorResult<Key>> => ({ done: (left -= 1) < 0, value: this.key() });
    return { [Symbol.asyncIterator]: () => ({ next }) };
  }

  @WithLock('customers')
  find(): PromiseLike<Key> {
    return this.query;
  }

  @WithLock('customers')
  findLazily(): Promise<Key> {
    // Like the queries of postgres.js: a promise with its own then(), which starts the work.
    return Object.assign(new Promise<Key>(() => undefined), { then: this.query.then });
  }

  private key(): Key {
    return this.locks.current()?.key;
  }

  private async *pages(): AsyncGenerator<Key> {
    yield this.key();
    yield this.key();
  }
}

let nest: NestContext;
let rows: Rows;
let customers: Customers;

beforeAll(async () => {
  nest = await startContext({ providers: [Rows, Customers] });
  [rows, customers] = [nest.app.get(Rows), nest.app.get(Customers)];
});

afterEach(async () => expect([await isTaken(), await nest.locks.inspect('customers')]).toEqual([false, null]));

const isTaken = async (): Promise<boolean> => (await nest.locks.inspect('rows')) !== null;

describe('an async generator with @WithLock()', () => {
  it('holds the lock from the first value to the last, and passes values in and out', async () => {
    const iteration = rows.read();
    expect(await isTaken()).toBe(false);
    expect(await iteration.next('')).toEqual({ done: false, value: 'first under rows' });
    expect([await isTaken(), nest.locks.current()]).toEqual([true, undefined]);
    expect(await iteration.next('sent')).toEqual({ done: false, value: 'sent under rows' });
    expect(await isTaken()).toBe(true);
    expect(await iteration.next('')).toEqual({ done: true, value: 'the end' });
  });

  it('releases the lock when the iteration stops early, after the method has cleaned up', async () => {
    await readOne(rows.read());
    expect([cleanedUp, await isTaken()]).toEqual([1, false]);
  });

  it('takes no lock if the iteration ends before the first value', async () => {
    const iteration = rows.read();
    expect(await iteration.return('early')).toEqual({ done: true, value: 'early' });
    expect(cleanedUp).toBe(0);
  });

  it('passes errors in and out unchanged', async () => {
    expect(await rejection(all(rows.fail()))).toBe(failure);
    const iteration = rows.read();
    await iteration.next('');
    expect(await iteration.throw('an error')).toEqual({ done: false, value: 'after an error under rows' });
    await iteration.return('');
  });

  it('throws, yields nothing, or yields the values of onBusy if the lock is taken', async () => {
    const lock = await nest.locks.acquire('rows');
    expect(await rejection(all(rows.read()))).toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
    expect([await all(rows.skip()), await all(rows.instead())]).toEqual([[], ['instead']]);
    await lock.release();
  });

  it("throws LockLostError instead of the next value after a loss, with onLost: 'reject'", async () => {
    const iteration = rows.read();
    await iteration.next('');
    await nest.locks.forceRelease('rows');
    expect(await rejection(iteration.next(''))).toMatchObject({ code: 'LOCK_LOST' });
    expect(cleanedUp).toBe(1);
  });
});

describe('a method with @WithLock() that returns more than a promise', () => {
  it('is locked while its result is iterated', async () => {
    expect(await all(customers.list())).toEqual(['customers', 'customers']);
    expect(await all(customers.bare())).toEqual(['customers', 'customers']);
    const iteration = customers.bare() as AsyncGenerator<Key>;
    await iteration.next();
    await expect(iteration.throw(failure)).rejects.toBe(failure);
  });

  it('leaves no lock if the iteration ends before the first value', async () => {
    await (customers.bare() as AsyncGenerator<Key>).return(undefined);

    expect(await nest.locks.withLock('customers', () => 'free')).toBe('free');
  });

  it('returns a result that can be awaited and iterated', async () => {
    const list = customers.list();
    expect(await list).toBe('customers');
    expect(await all(list)).toEqual(['customers', 'customers']);
  });

  it.each(['find', 'findLazily'] as const)('runs a lazy query once, under its lock (%s)', async (name) => {
    customers.query = new Query(() => nest.locks.current()?.key);
    expect(await customers[name]()).toBe('customers');
    expect(customers.query.runs).toBe(1);
  });

  it('works with fake timers', async () => {
    const module = await startModule({ imports: [RedisLockTestingModule.forRoot()], providers: [Customers] });
    jest.useFakeTimers();
    expect(await module.get(Customers).find()).toBe('customers');
    jest.useRealTimers();
  });
});

const SOURCE = `(class Rows {
  async *read() {
    yield this.held();
    yield this.held();
  }
})`;

describe('an async generator with @WithLock() that does not look like one', () => {
  /** Compiles `SOURCE` to ES5, where the async generator becomes an ordinary function. */
  const compiledForES5 = async (): Promise<string> => {
    const jsc = { target: 'es5', externalHelpers: false, parser: { syntax: 'ecmascript' } } as const;
    return (await transform(SOURCE, { isModule: false, jsc })).code;
  };

  it.each([
    ['compiled for ES5', compiledForES5, []],
    ['wrapped by another decorator', async () => SOURCE, [naive]],
  ])('is locked while it is iterated: %s', async (_, compile, decorators) => {
    // oxlint-disable-next-line no-eval -- runs the compiled class among the globals of the test
    const Source = (0, eval)(await compile()) as new () => { held(): unknown; read(): AsyncGenerator };
    applyDecorators(Source.prototype, 'read', [WithLock('rows') as MethodDecorator, ...decorators]);
    const { app, locks } = await startContext({ providers: [{ provide: Source, useFactory: () => new Source() }] });
    const rows = app.get(Source);
    rows.held = () => locks.current()?.isHeld;
    expect(await all(rows.read())).toEqual([true, true]);
    await readOne(rows.read());
    // The caller may await the result first.
    const awaited = await (rows.read() as unknown as Promise<AsyncIterable<unknown>>);
    expect(await locks.inspect('rows')).toBeNull();
    expect(await all(awaited)).toEqual([true, true]);
    expect(await locks.inspect('rows')).toBeNull();
  });

  it('is refused if it is synchronous, because its values cannot wait for the lock', () => {
    class Synchronous {
      *read(): Generator<number> {
        yield 1;
      }
    }
    expect(() => applyDecorators(Synchronous.prototype, 'read', [WithLock('rows') as MethodDecorator])).toThrow(
      /Synchronous\.read.*a generator without "async"/,
    );
  });
});
