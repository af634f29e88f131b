// The options of a lock and the timing of its release, below an interceptor that emits a promise.
import { beforeEach, describe, expect, it } from '@jest/globals';
import { PassThrough } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  applyDecorators as compose,
  Controller,
  Get,
  NotFoundException,
  Param,
  Res,
  StreamableFile,
  UseInterceptors,
  type CallHandler,
} from '@nestjs/common';
import { WithLock, type LockOptions } from 'nestjs-redis-lock';
import {
  concat,
  concatMap,
  defer,
  finalize,
  from,
  interval,
  lastValueFrom,
  map,
  NEVER,
  of,
  Subject,
  take,
  takeUntil,
  throwError,
  type Observable,
} from 'rxjs';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { Checkpoint } from '../../../support/checkpoint.js';
import { deferred } from '../../../support/deferred.js';
import { eventually } from '../../../support/eventually.js';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { startHybridApp } from '../../../support/hybrid-app.js';
import { startContext } from '../../../support/nest-context.js';
import { startRedis } from '../../../support/redis-server.js';
import { uniqueKey } from '../../../support/unique-key.js';
import { lazy } from './shapes.js';

let app: HttpApp;
let commit: Checkpoint;
/** What the interceptor does after the handler. */
let afterwards: (value: unknown) => Promise<unknown>;

beforeEach(() => {
  commit = new Checkpoint();
  afterwards = (value) => commit.pass().then(() => value);
});

const Intercept = (intercept: (next: CallHandler) => Observable<unknown>): MethodDecorator =>
  UseInterceptors({ intercept: (_, next) => intercept(next) });

const Transaction = Intercept((next) =>
  of(
    nextTurn()
      .then(() => lastValueFrom(next.handle()))
      .then(afterwards),
  ),
);
const AsyncMap = Intercept((next) => next.handle().pipe(map((value) => nextTurn(value).then(afterwards))));
const OwnResponse: MethodDecorator = (target, name) => Res()(target, name, 1);

const pay = (): Promise<Response> => fetch(`${app.url}/7`);
const paid = async (): Promise<string> => (await pay()).text();

describe.each(PLATFORMS)('on $platform', ({ adapter }) => {
  async function start(decorators: unknown[], result: unknown = 'paid', lock = {}): Promise<void> {
    @Controller()
    class Orders {
      async pay(@Param('id') _id: string): Promise<unknown> {
        return result;
      }
    }
    applyDecorators(Orders.prototype, 'pay', [Get(':id'), ...(decorators as MethodDecorator[])]);
    app = await startHttpApp({ adapter, controllers: [Orders], lock });
  }

  describe.each([
    ['of(promise)', Transaction],
    ['map(async …)', AsyncMap],
  ])('below %s', (_, interceptor) => {
    it('stacked locks cover the promise, and are released before the response', async () => {
      await start([interceptor, WithLock('shop'), WithLock('order:{0}')]);
      const response = paid();
      await commit.arrived();
      expect(await app.takenKeys()).toEqual(['order:7', 'shop']);

      commit.open();
      expect(await response).toBe('paid');
      expect(await app.takenKeys()).toEqual([]);
    });

    it('an outer interceptor finds the key free, even if it drops the promise', async () => {
      const outer = Intercept((next) =>
        next.handle().pipe(map(() => app.locks.withLock('order:7', () => 'free', { wait: 0 }))),
      );
      await start([interceptor, WithLock('order:{0}'), outer]);
      commit.open();
      expect(await paid()).toBe('free');
    });

    it('the locks cover the promise after an outer interceptor has given up on it, and its failure is logged', async () => {
      afterwards = () => commit.pass().then(() => Promise.reject(new Error('the commit has failed')));
      const timeout = new Subject<void>();
      const outer = Intercept((next) => next.handle().pipe(takeUntil(timeout)));
      await start([interceptor, WithLock('shop'), WithLock('order:{0}'), outer]);
      const response = pay();
      await commit.arrived();
      timeout.error(new Error('timeout'));
      expect((await response).status).toBe(500);
      expect(await app.takenKeys()).toEqual(['order:7', 'shop']);

      commit.open();
      await eventually(async () => (await app.takenKeys()).length === 0);
      expect(app.log.at('error')).toContainEqual(expect.stringContaining('the commit has failed'));
    });

    it('a download keeps the lock until it ends', async () => {
      const file = new PassThrough();
      await start([interceptor, WithLock('order:{0}')], new StreamableFile(file));
      commit.open();
      file.write('invoice');
      const response = await pay();
      const takenDuringDownload = await app.takenKeys();
      file.end();

      expect([takenDuringDownload, await response.text()]).toEqual([['order:7'], 'invoice']);
      await eventually(async () => (await app.takenKeys()).length === 0);
    });

    it("onLost: 'reject' reports a lock that is lost during the promise", async () => {
      afterwards = () => app.locks.forceRelease('order:7');
      const outer = Intercept((next) => next.handle().pipe(map(() => ({ success: true }))));
      await start([interceptor, WithLock('order:{0}', { onLost: 'reject' }), outer]);
      expect(await (await pay()).json()).toMatchObject({ code: 'LOCK_LOST' });
    });

    it("until: 'return' does not wait for the promise", async () => {
      afterwards = () => eventually(async () => (await app.takenKeys()).length === 0);
      await start([interceptor, WithLock('order:{0}', { until: 'return' })]);
      expect(await paid()).toBe('true');
    });

    it('a skipped handler with @Res() gets a response', async () => {
      await start([interceptor, WithLock('order:{0}', { wait: 0, onBusy: 'skip' }), OwnResponse]);
      await app.takeAsStranger('order:7');
      commit.open();
      expect((await pay()).status).toBe(200);
    });

    it.each([
      [
        'is logged if an outer interceptor drops it',
        [Intercept((next) => next.handle().pipe(map(() => 'ok')))],
        200,
        1,
      ],
      ['is not logged if the client gets its error', [], 404, 0],
    ])('a rejected promise %s', async (_, outer, status, lines) => {
      afterwards = () => Promise.reject(new NotFoundException());
      await start([interceptor, WithLock('order:{0}'), ...outer]);
      expect((await pay()).status).toBe(status);
      await app.close();
      expect(app.log.at('error')).toHaveLength(lines);
    });
  });

  describe.each([
    ['of(promise)', Transaction],
    ['map(async …)', AsyncMap],
    ['from(promise)', Intercept((next) => from(lastValueFrom(next.handle()).then(afterwards)))],
    [
      'concatMap(async …)',
      Intercept((next) => next.handle().pipe(concatMap((value) => nextTurn(value).then(afterwards)))),
    ],
  ])('if the request locks its key again below %s', (_, interceptor) => {
    it("background work with reentry: 'wait' runs after the promise", async () => {
      let background: Promise<number> | undefined;
      afterwards = () => {
        background = app.locks.withLock('order:7', () => commit.inside, { reentry: 'wait' });
        return commit.pass();
      };
      await start([interceptor, WithLock('order:{0}')]);
      const response = paid();
      await commit.arrived();
      expect(await app.takenKeys()).toEqual(['order:7']);

      commit.open();
      await response;
      expect(await background).toBe(0);
    });

    it("the promise can share the handler's lock, which stays held", async () => {
      afterwards = () =>
        app.locks.withLock('order:7', () => undefined, { reentry: 'share' }).then(() => app.takenKeys());
      await start([interceptor, WithLock('order:{0}')]);
      expect(await (await pay()).json()).toEqual(['order:7']);
    });
  });

  it.each([
    { until: 'complete', outcome: 'refused' },
    { until: 'return', outcome: 'audited' },
  ] as const)("another app that map(async …) awaits is $outcome with until: '$until'", async ({ until, outcome }) => {
    const lock = { keyPrefix: `${uniqueKey('app')}:` };
    await start([AsyncMap, WithLock('order:{0}', { until })], 'paid', lock);
    const other = await startContext({ lock });
    const wait = until === 'return' ? Infinity : 0;
    afterwards = () => other.locks.withLock('order:7', { wait }, () => 'audited').catch(() => 'refused');

    expect(await paid()).toBe(outcome);
  });

  it.each<[string, string[], LockOptions]>([
    ['a further key', ['order:7', 'account'], {}],
    ['a reader', ['order:7'], { shared: true }],
    ['a permit', ['order:7'], { permits: 3 }],
  ])('map(async …) can share the lock for %s if the handler has its keys alone', async (_, keys, options) => {
    afterwards = () =>
      app.locks.withLock(keys, { ...options, reentry: 'share' }, () => undefined).then(() => app.takenKeys());
    await start([AsyncMap, WithLock(keys)]);
    expect(((await (await pay()).json()) as string[]).sort()).toEqual(keys.toSorted());
  });

  describe('before its first await, map(async …)', () => {
    const ImmediateMap = Intercept((next) => next.handle().pipe(map((value) => afterwards(value))));

    it("can share the handler's lock, which stays held", async () => {
      afterwards = () =>
        app.locks.withLock('order:7', () => nextTurn(), { reentry: 'share' }).then(() => app.takenKeys());
      await start([ImmediateMap, WithLock('order:{0}')]);
      expect(await (await pay()).json()).toEqual(['order:7']);
    });
  });

  it('map(async …) below the decorator runs after the release, and outside an outer timeout', async () => {
    const timeout = new Subject<void>();
    const outer = Intercept((next) => next.handle().pipe(takeUntil(timeout)));
    await start([WithLock('order:{0}'), AsyncMap, outer]);
    const response = paid();
    await commit.arrived();
    timeout.error(new Error('timeout'));
    expect(await app.takenKeys()).toEqual([]);

    commit.open();
    expect(await response).toBe('paid');
  });

  it.each([
    ['a transaction around the handler', Transaction],
    ['map(async …)', AsyncMap],
  ])('%s keeps its lock if it locks the same key again', async (_, interceptor) => {
    afterwards = () =>
      app.locks.withLock('order:7', () => 'audited').catch(async ({ code }) => [code, ...(await app.takenKeys())]);
    await start([interceptor, WithLock('order:{0}')]);
    expect(await (await pay()).json()).toEqual(['LOCK_REENTRY', 'order:7']);
  });

  it('a running handler keeps its lock if it shares that lock after an interceptor has emitted its promise', async () => {
    const [started, emitted] = [deferred(), deferred()];
    const interceptor = UseInterceptors({
      async intercept(_, next) {
        const result = lastValueFrom(next.handle());
        await started.promise;
        return of(result).pipe(finalize(emitted.resolve));
      },
    });
    @Controller()
    class Orders {
      @Get(':id')
      @interceptor
      @WithLock('order:{0}')
      async pay(@Param('id') _id: string): Promise<unknown> {
        started.resolve();
        await emitted.promise;
        await app.locks.withLock('order:7', () => undefined, { reentry: 'share' });
        return app.takenKeys();
      }
    }
    app = await startHttpApp({ adapter, controllers: [Orders] });

    expect(await (await pay()).json()).toEqual(['order:7']);
  });

  it('a transaction keeps its lock if background work for the same key is queued just before it', async () => {
    let background: Promise<number> | undefined;
    const interceptor = Intercept((next) => {
      background = app.locks.withLock('orders', () => commit.inside, { reentry: 'wait' });
      return of(commit.pass().then(() => lastValueFrom(next.handle())));
    });
    await start([interceptor, WithLock('orders')]);
    const response = paid();
    await commit.arrived();
    expect(await app.locks.inspect('orders')).toMatchObject({ waiting: 1 });

    commit.open();
    expect([await response, await background]).toEqual(['paid', 0]);
  });

  describe.each<[string, () => Observable<unknown>]>([
    ['a later promise', () => of(Promise.resolve('last'))],
    ['a plain value', () => of('last')],
    ['an error', () => throwError(() => new NotFoundException())],
  ])('a promise that is followed by %s', (_, rest) => {
    const stream = (): Observable<unknown> => defer(() => concat(of(afterwards('first')), rest()));

    it('keeps its locks until it has settled', async () => {
      await start([WithLock('shop'), WithLock('order:{0}')], stream());
      const response = paid();
      await commit.arrived();
      // A release that did not wait for the promise would reach Redis before the last of these reads.
      for (let read = 0; read < 3; read += 1) expect(await app.takenKeys()).toEqual(['order:7', 'shop']);

      commit.open();
      await response;
      await eventually(async () => (await app.takenKeys()).length === 0);
    });

    it('has its failure logged', async () => {
      afterwards = () => Promise.reject(new Error('the commit has failed'));
      await start([WithLock('order:{0}')], stream());
      await paid();
      await eventually(() => app.log.at('error').some((line) => line.includes('the commit has failed')));
    });
  });

  it.each([
    ['one lock', [WithLock('order:{0}')]],
    ["until: 'return'", [WithLock('order:{0}', { until: 'return' })]],
    ["until: 'return' above another lock", [WithLock('shop', { until: 'return' }), WithLock('order:{0}')]],
    ["until: 'return' below another lock", [WithLock('shop'), WithLock('order:{0}', { until: 'return' })]],
  ])('a promise that feeds a download does not wait for itself, with %s', async (_, locks) => {
    const [content, file] = [Buffer.alloc(1_000_000), new PassThrough()];
    const stream = defer(() => of((async () => pipeline([content], file))(), new StreamableFile(file)));
    await start(locks, stream);
    expect(await paid()).toHaveLength(content.length);
    await eventually(async () => (await app.takenKeys()).length === 0);
  });

  it.each([
    ['the method', []],
    ['an interceptor that skips the method', [Intercept(() => of(commit.pass(), 'paid'))]],
  ])("with until: 'return', an earlier promise from %s delays nothing", async (_, inner) => {
    const stream = defer(() => of(commit.pass(), 'paid'));
    await start([...inner, WithLock('orders', { until: 'return' })], stream);
    expect([await paid(), await app.takenKeys()]).toEqual(['paid', []]);
    commit.open();
  });

  it("with until: 'return', onLost: 'reject' reports a loss although a promise is pending", async () => {
    const redis = await startRedis();
    // The interceptor runs under the lock, and deletes it without notifying the holder.
    const LoseLock = Intercept((next) => from(redis.command('FLUSHALL')).pipe(concatMap(() => next.handle())));
    const lock = WithLock('orders', { until: 'return', onLost: 'reject' });
    await start([LoseLock, lock], of(commit.pass(), 'paid'), { connection: redis.url });
    expect(await (await pay()).json()).toMatchObject({ code: 'LOCK_LOST' });
    commit.open();
  });

  it('a pending promise does not delay the response to an error', async () => {
    const stream = defer(() =>
      concat(
        of(afterwards('first')),
        throwError(() => new NotFoundException()),
      ),
    );
    await start([WithLock('order:{0}')], stream);
    expect([(await pay()).status, await app.takenKeys()]).toEqual([404, ['order:7']]);
    commit.open();
  });

  it("onLost: 'reject' reports a lock that is lost during an earlier promise", async () => {
    const stream = defer(() =>
      of(
        commit.pass().then(() => app.locks.forceRelease('order:7')),
        'paid',
      ),
    );
    await start([WithLock('order:{0}', { onLost: 'reject' })], stream);
    const response = pay();
    await commit.arrived();
    commit.open();
    expect(await (await response).json()).toMatchObject({ code: 'LOCK_LOST' });
  });

  it("an earlier promise's failure does not keep that of the last one out of the log", async () => {
    const stream = of('audit', 'commit').pipe(map((step) => Promise.reject(new Error(`the ${step} has failed`))));
    const outer = Intercept((next) => next.handle().pipe(map(() => 'ok')));
    await start([WithLock('order:{0}'), outer], stream);
    await paid();
    await eventually(() => app.log.at('error').some((line) => line.includes('the commit has failed')));
  });

  it('a promise keeps the lock if it is emitted synchronously after an outer interceptor has unsubscribed', async () => {
    const commits = of(false, false, true).pipe(map(async (isCommit) => (isCommit ? commit.pass() : 'first')));
    const inner = Intercept(() => concat(commits, NEVER));
    await start([inner, WithLock('orders'), Intercept((next) => next.handle().pipe(take(1)))]);
    await paid();
    for (let read = 0; read < 3; read += 1) expect(await app.takenKeys()).toEqual(['orders']);
    commit.open();
  });

  it('promises that fail long before the end of their stream cause one log line', async () => {
    const failures = interval(1).pipe(
      take(5),
      map(() => Promise.reject(new Error('the commit has failed'))),
    );
    await start([WithLock('order:{0}')], concat(failures, of('paid')));
    expect(await paid()).toBe('paid');
    expect(app.log.at('error')).toEqual([expect.stringContaining('the commit has failed')]);
  });

  it('a promise keeps the lock although an outer interceptor only takes the value before it', async () => {
    const outer = Intercept((next) => next.handle().pipe(take(1)));
    const stream = of(false, true).pipe(map(async (commits) => (commits ? commit.pass() : 'first')));
    await start([WithLock('order:{0}'), outer], stream);
    expect(await paid()).toBe('first');
    expect(await app.takenKeys()).toEqual(['order:7']);
    commit.open();
  });

  it.each([
    ['a thenable', lazy],
    ['a promise with its own then()', (run: () => Promise<unknown>) => Object.assign(Promise.resolve(), lazy(run))],
  ])('a lazy query only runs if it is the last value: %s', async (_, queryOf) => {
    const ran: string[] = [];
    const queries = ['first', 'last'].map((name) => queryOf(async () => ran.push(name)));
    await start([WithLock('order:{0}')], of(...queries));
    await pay();
    expect(ran).toEqual(['last']);
  });
});

it('a rejected promise that a microservice does not await is logged', async () => {
  afterwards = () => Promise.reject(new Error('the commit has failed'));
  // From 12.9 on, Nest awaits a promise that reaches it. So an outer interceptor drops this one.
  const Acknowledge = Intercept((next) => next.handle().pipe(map(() => 'ok')));
  const decorator = compose(Acknowledge, WithLock('orders'), AsyncMap);
  const { call, log } = await startHybridApp({
    platform: 'Express',
    driver: 'none',
    run: async () => 'paid',
    decorator,
  });

  await call.microservice('7').response;
  expect(log.at('error')).toEqual([expect.stringContaining('the commit has failed')]);
});
