import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Controller, Get, Injectable, Param, SetMetadata, UseInterceptors } from '@nestjs/common';
import type { NestInterceptor } from '@nestjs/common';
import { RedisLockService, WithLock, WithLockInterceptor } from 'nestjs-redis-lock';
import { from, lastValueFrom, map, of, retry, throwError, timeout, type Observable } from 'rxjs';
import { deferred } from '../../support/deferred.js';
import { startHttpApp, type HttpApp } from '../../support/http-app.js';
import { startContext } from '../../support/nest-context.js';

it('the metadata of a method is the same on the original and its replacement, whichever it was written to', async () => {
  const originals: object[] = [];
  const keep: MethodDecorator = (_target, _key, { value }) => void originals.push(value as object);

  @Injectable()
  class Orders {
    @SetMetadata('above', 'written')
    @WithLock('upper')
    @WithLock('lower')
    @SetMetadata('below', 'written')
    @keep
    async pay(): Promise<void> {}
  }
  Reflect.defineMetadata('later', 'written', originals[0] as object);
  await startContext({ providers: [Orders] });
  for (const method of [Orders.prototype.pay, originals[0] as object])
    for (const key of ['above', 'below', 'later'])
      expect([key, Reflect.getMetadata(key, method)]).toEqual([key, 'written']);
});

/** Creates a decorator that wraps the method in a function, and copies the metadata. */
const around =
  <T = Promise<unknown>>(wrap: (call: () => T, args: readonly unknown[]) => T): MethodDecorator =>
  (_target, _name, descriptor: PropertyDescriptor) => {
    const inner = descriptor.value as (...args: unknown[]) => T;
    const outer = function (this: unknown, ...args: unknown[]): T {
      return wrap(() => inner.apply(this, args), args);
    };
    for (const key of Reflect.getMetadataKeys(inner))
      Reflect.defineMetadata(key, Reflect.getMetadata(key, inner), outer);
    descriptor.value = outer;
  };

/** Runs one call at a time, each in the async context in which the one before it ended. */
class Queue {
  readonly #jobs: (() => Promise<void>)[] = [];
  #isBusy = false;

  add(call: () => Promise<unknown>): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#jobs.push(() => call().then(resolve, reject));
      if (!this.#isBusy) void this.#next();
    });
  }

  async #next(): Promise<void> {
    this.#isBusy = true;
    const job = this.#jobs.shift();
    await job?.();
    if (this.#jobs.length > 0) return this.#next();
    this.#isBusy = false;
  }
}

const queue = new Queue();
const Queued = (): MethodDecorator => around((call) => queue.add(call));
const queueing: NestInterceptor = { intercept: (_, next) => from(queue.add(() => lastValueFrom(next.handle()))) };
const impatient: NestInterceptor = { intercept: (_, next) => next.handle().pipe(timeout(50)) };

const seen: string[] = [];

/** Calls the method again after an error, and serialises all arguments, as a decorator for a cache does. */
const Retried = (): MethodDecorator =>
  around((call, args) => {
    seen.push(JSON.stringify(args));
    return call().catch(call);
  });

/** Changes what the Observable of the method emits, and expects to get that Observable. */
const Exclaimed = around<Observable<string>>((call) => call().pipe(map((value) => `${value}!`)));
const retrying: NestInterceptor = { intercept: (_, next) => next.handle().pipe(retry(1)) };

let failures = 0;

@Controller()
class Orders {
  constructor(private readonly locks: RedisLockService) {}

  @Get('argument/:id')
  @Queued()
  @WithLock('order:{0}')
  async argument(@Param('id') _id: string, ...others: unknown[]): Promise<string> {
    return `${await this.#key()}${others.join('')}`;
  }

  @Get('between/:id')
  @WithLock('outer:{params.id}')
  @Queued()
  @WithLock('order:{params.id}')
  async between(): Promise<string> {
    return this.#key();
  }

  @Get('intercepted/:id')
  @UseInterceptors(queueing)
  @WithLock('outer:{params.id}')
  @WithLock('order:{0}')
  async intercepted(@Param('id') id: string): Promise<string> {
    this.locks.assertLocked(`outer:${id}`);
    return this.#key();
  }

  /** Applies the interceptor explicitly, although `@WithLock()` already does. */
  @Get('named/:id')
  @UseInterceptors(WithLockInterceptor)
  @UseInterceptors(queueing)
  @WithLock('order:{params.id}')
  async named(): Promise<string> {
    return this.#key();
  }

  @Get('late')
  @UseInterceptors(queueing)
  @WithLock('late')
  @UseInterceptors(impatient)
  async late(): Promise<void> {
    seen.push('late');
  }

  @Get('retried/:id')
  @Retried()
  @WithLock('order:{params.id}')
  async retried(@Param('id') _id: string): Promise<string> {
    failures += 1;
    if (failures === 1) throw new Error('once');
    return this.#key();
  }

  @Get('observable/:id')
  @UseInterceptors(retrying)
  @Exclaimed
  @WithLock('order:{params.id}')
  observable(): Observable<string> {
    failures += 1;
    return failures === 1 ? throwError(() => new Error('once')) : of(String(this.locks.current()?.key));
  }

  async #key(): Promise<string> {
    await new Promise((resolve) => setTimeout(resolve, 5));
    return String(this.locks.current()?.key);
  }
}

describe('a decorator or interceptor that calls a locked handler', () => {
  let http: HttpApp;

  beforeAll(async () => {
    http = await startHttpApp({ controllers: [Orders] });
  });
  afterEach(async () => {
    expect(await http.takenKeys()).toEqual([]);
    seen.length = 0;
    failures = 0;
  });

  const get = async (path: string): Promise<unknown> => (await fetch(`${http.url}/${path}`)).text();

  it.each(['argument', 'between', 'intercepted', 'named'])(
    'can do so in the async context of another request, and each request has its own lock (%s)',
    async (path) => {
      const ids = [1, 2, 1, 1, 2, 1];
      expect(await Promise.all(ids.map((id) => get(`${path}/${id}`)))).toEqual(ids.map((id) => `order:${id}`));
    },
  );

  it('cannot start the handler after the response was sent', async () => {
    const { promise, resolve } = deferred();
    const ahead = queue.add(() => promise);
    expect((await fetch(`${http.url}/late`)).status).toBe(500);
    resolve();
    await ahead;
    await queue.add(() => Promise.resolve());
    expect(seen).toEqual([]);
  });

  it('can call the handler again after an error', async () => {
    expect(await get('retried/7')).toBe('order:7');
    expect(seen).toEqual(['["7",{}]']);
  });

  it('gets the Observable that the handler returns, if the lock is taken before the pipes', async () => {
    expect(await get('observable/7')).toBe('order:7!');
  });
});
