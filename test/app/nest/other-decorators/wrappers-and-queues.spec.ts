import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Controller, Get, Param, RequestTimeoutException, UseInterceptors, type NestInterceptor } from '@nestjs/common';
import { RedisLockService, WithLock, WithLockInterceptor } from 'nestjs-redis-lock';
import { from, lastValueFrom, map, Observable, of, retry, throwError, timeout } from 'rxjs';
import { Checkpoint } from '../../../support/checkpoint.js';
import { deferred } from '../../../support/deferred.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { Queue, wrapping } from '../../../support/neighbours.js';
import { untilWaiting } from '../../../support/until-waiting.js';

/** Creates a decorator that passes the arguments on unchanged. */
const around = <T = Promise<unknown>>(wrap: (call: () => T, args: readonly unknown[]) => T): MethodDecorator =>
  wrapping((call, args) => wrap(() => call(args) as T, args));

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

/** Starts the handler, and gives up on it in the same tick. */
const givingUp: NestInterceptor = {
  intercept: (_, next) =>
    new Observable((subscriber) => {
      const subscription = next.handle().subscribe();
      process.nextTick(() => {
        subscription.unsubscribe();
        subscriber.next('gave up');
        subscriber.complete();
      });
    }),
};

let failures = 0;
let checkpoint = new Checkpoint();

/** Like `impatient`, but the test chooses the time. */
let timeOut = (): void => undefined;
const timed: NestInterceptor = {
  intercept: (_, next) =>
    new Observable((subscriber) => {
      timeOut = () => subscriber.error(new RequestTimeoutException());
      return next.handle().subscribe(subscriber);
    }),
};
const slowPipe = { transform: (value: unknown) => checkpoint.pass().then(() => value) };

let locks: RedisLockService;
const AsJob = around((call) => locks.runOnce('export', { due: new Date() }, call));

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

  @Get('given-up')
  @WithLock('order:1')
  @UseInterceptors(givingUp)
  async givenUp(): Promise<void> {
    seen.push('given up');
  }

  @Get('slow-method')
  @UseInterceptors(timed)
  @WithLock('slow')
  async slowMethod(): Promise<void> {
    await checkpoint.pass();
  }

  @Get('slow-pipe/:id')
  @UseInterceptors(retrying, timed)
  @WithLock('order:{params.id}')
  async slowPipe(@Param('id', slowPipe) _id: string): Promise<string> {
    return this.#key();
  }

  @Get('job')
  @AsJob
  @WithLock('order:1')
  async job(): Promise<unknown[]> {
    return [this.locks.currentRun()?.name, this.locks.current()?.key];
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
    ({ locks } = http);
  });
  afterEach(async () => {
    expect(await http.takenKeys()).toEqual([]);
    seen.length = 0;
    failures = 0;
    checkpoint = new Checkpoint();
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

  it('can do so in the async context of code that holds the key, and the request waits for that code', async () => {
    const holder = locks.withLock('order:1', async () => {
      void queue.add(() => checkpoint.pass());
      await untilWaiting(locks, 'order:1');
    });
    await checkpoint.arrived();
    const response = get('argument/1');
    await eventually(() => queue.waiting === 1);
    checkpoint.open();

    expect(await response).toBe('order:1');
    await holder;
  });

  it('can give up on a request that has only just asked for its lock', async () => {
    expect(await get('given-up')).toBe('gave up');
    expect(await get('argument/1')).toBe('order:1');
    expect(seen).toEqual([]);
  });

  it('can time out without waiting for the handler, which keeps its lock', async () => {
    const response = fetch(`${http.url}/slow-method`);
    await checkpoint.arrived();
    timeOut();

    expect((await response).status).toBe(408);
    expect(await http.takenKeys()).toEqual(['slow']);
    checkpoint.open();
    await eventually(async () => (await http.takenKeys()).length === 0);
  });

  it('can retry while the attempt that it gave up on is still in a pipe', async () => {
    const response = get('slow-pipe/7');
    await checkpoint.arrived();
    timeOut();
    await checkpoint.arrived(2);
    checkpoint.open();

    expect(await response).toBe('order:7');
  });

  it('can run the handler as a job, and the handler finds both that run and its own lock', async () => {
    expect(JSON.parse(String(await get('job')))).toMatchObject({ result: ['export', 'order:1'] });
    for (const tick of await http.takenKeys()) await locks.forceRelease(tick);
  });

  it('can call the handler again after an error', async () => {
    expect(await get('retried/7')).toBe('order:7');
    expect(seen).toEqual(['["7",{}]']);
  });

  it('gets the Observable that the handler returns, if the lock is taken before the pipes', async () => {
    expect(await get('observable/7')).toBe('order:7!');
  });
});
