// A request ends, is retried or is passed on at an awkward moment. The generator in among-others rarely draws these.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { once } from 'node:events';
import type { Server, ServerResponse } from 'node:http';
import { Controller, Get, GoneException, Param, Query, RequestTimeoutException, UseInterceptors } from '@nestjs/common';
import type { NestInterceptor } from '@nestjs/common';
import { CurrentLock, RedisLockService, WithLock, type Lock } from 'nestjs-redis-lock';
import { defer, finalize, lastValueFrom, type Observable, race, retry, Subject, switchMap, throwError } from 'rxjs';
import { Checkpoint } from '../../../support/checkpoint.js';
import { eventually } from '../../../support/eventually.js';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { wrapping } from '../../../support/neighbours.js';

/** The keys of the lock that each run has held. */
let runs: (readonly string[])[];
let work: Checkpoint;
let subscriptions: number;

const timeUp = new Subject<void>();
const timeout = timeUp.pipe(switchMap(() => throwError(() => new RequestTimeoutException())));
const impatient: NestInterceptor = { intercept: (_, next) => race(next.handle(), timeout) };

const retrying: NestInterceptor = { intercept: (_, next) => next.handle().pipe(retry(1)) };

/** An interceptor that stays subscribed to the handler after an outer interceptor has timed out. */
const awaiting: NestInterceptor = { intercept: (_, next) => defer(() => lastValueFrom(next.handle())) };

/** A pipe that changes the ID to `spare` after the first run. Nest runs the pipes again for each attempt. */
const spareOnRetry = { transform: (id: string): string => (runs.length === 0 ? id : 'spare') };

const RetryWith = (spare: string | undefined): MethodDecorator =>
  wrapping(async (call, [id, ...others]) => {
    try {
      return await call([id, ...others]);
    } catch {
      return call([spare, ...others]);
    }
  });

const RetryIfSkipped = wrapping(async (call, args) => (await call(args)) ?? (await call(args)) ?? 'skipped twice');

/** Makes two calls at once, and a third when the first has ended. */
const CallThreeTimes = wrapping((call, args) =>
  Promise.all([Promise.resolve(call(args)).then(() => call(args)), call(args)]),
);

/** The request that fills the batch starts both calls, in its own async context. */
const batch: (() => void)[] = [];
const InPairs = wrapping(
  (call, args) =>
    new Promise((resolve) => {
      batch.push(() => resolve(call(args)));
      if (batch.length === 2) for (const start of batch.splice(0)) start();
    }),
);

let rooms: RoomController;
const Redirect = wrapping((_, args) => rooms.describeCall(...args));
const PassOn = wrapping((call, args) => call(args));

function observeWork(): Observable<void> {
  return defer(() => {
    subscriptions += 1;
    return work.pass();
  }).pipe(finalize(() => (subscriptions -= 1)));
}

async function book(id: string, lock: Lock | undefined): Promise<string> {
  runs.push(lock?.isHeld ? lock.keys : []);
  if (id === 'broken') throw new GoneException();

  await work.pass();
  return id;
}

@Controller(':id')
@UseInterceptors(impatient)
class RoomController {
  constructor(private readonly locks: RedisLockService) {}

  @Get('before-pipes')
  @WithLock('room:{params.id}')
  async beforePipes(@Param('id') id: string, @CurrentLock() lock: Lock): Promise<string> {
    return book(id, lock);
  }

  @Get('after-pipes')
  @WithLock('room:{0}')
  async afterPipes(@Param('id') id: string, @CurrentLock() lock: Lock): Promise<string> {
    return book(id, lock);
  }

  @Get('interceptor')
  @UseInterceptors(retrying)
  @WithLock('room:{0}')
  async interceptor(@Param('id', spareOnRetry) id: string, @CurrentLock() lock: Lock): Promise<string> {
    return book(id, lock);
  }

  @Get('decorator')
  @RetryWith('spare')
  @WithLock('room:{0}')
  async decorator(@Param('id') id: string, @CurrentLock() lock: Lock): Promise<string> {
    return book(id, lock);
  }

  @Get('two-keys')
  @RetryWith('spare')
  @WithLock(['hotel', 'room:{0}'])
  async twoKeys(@Param('id') id: string, @CurrentLock() lock: Lock): Promise<string> {
    return book(id, lock);
  }

  @Get('no-key')
  @RetryWith(undefined)
  @WithLock('room:{0}')
  async noKey(@Param('id') id: string, @CurrentLock() lock: Lock): Promise<string> {
    return book(id, lock);
  }

  @Get('skipped')
  @RetryIfSkipped
  @WithLock('room:{0}', { wait: 0, onBusy: 'skip' })
  async skipped(@Param('id') id: string, @CurrentLock() lock: Lock): Promise<string> {
    return book(id, lock);
  }

  @Get('three-times')
  @CallThreeTimes
  @WithLock('room:{0}')
  async threeTimes(@Param('id') id: string, @CurrentLock() lock: Lock): Promise<string> {
    return book(id, lock);
  }

  @Get('in-pairs')
  @InPairs
  @WithLock('room:{params.id}')
  async inPairs(): Promise<string> {
    return ['room:1', 'room:2'].filter((key) => this.locks.current(key)).join();
  }

  @Get('strict')
  @WithLock('room:{0}', { onLost: 'reject' })
  async strict(@Param('id') id: string, @CurrentLock() lock: Lock): Promise<string> {
    return book(id, lock);
  }

  @Get('redirected')
  @Redirect
  @WithLock('room:{0}')
  async redirected(@Param('id') id: string, @CurrentLock() lock: Lock): Promise<string> {
    return book(id, lock);
  }

  @Get('observed')
  @WithLock('room:{params.id}')
  observed(): Observable<void> {
    return observeWork();
  }

  @Get('awaited')
  @UseInterceptors(awaiting)
  @WithLock('room:{params.id}')
  awaited(): Observable<void> {
    return observeWork();
  }

  @Get('optional')
  @PassOn
  @WithLock('room:{0}')
  async optional(@Param('id') _id: string, @Query('floor') _floor?: string): Promise<number> {
    return arguments.length;
  }

  @WithLock('other')
  async describeCall(...args: unknown[]): Promise<object> {
    return { key: this.locks.current()?.key, argumentCount: args.length };
  }
}

describe.each(PLATFORMS)('a request under @WithLock(), on $platform', ({ adapter }) => {
  let http: HttpApp;

  beforeEach(async () => {
    runs = [];
    subscriptions = 0;
    work = new Checkpoint();
    http = await startHttpApp({ adapter, controllers: [RoomController] });
    rooms = http.app.get(RoomController);
  });
  afterEach(() => work.open());

  const textOf = async (path: string): Promise<string> => (await fetch(`${http.url}/${path}`)).text();
  const untilReleased = (): Promise<boolean> => eventually(async () => (await http.takenKeys()).length === 0);

  /** Stops each acquisition after Redis has granted the lock, and before the decorator gets it. */
  function pauseGrants(): Checkpoint {
    const grant = new Checkpoint();
    const acquire = http.locks.acquire.bind(http.locks);

    jest.spyOn(http.locks, 'acquire').mockImplementation(async (...args) => {
      const lock = await acquire(...args);
      await grant.pass();
      return lock;
    });
    return grant;
  }

  it.each(['before-pipes', 'after-pipes'])(
    'runs and releases the lock if its client leaves at the moment of the grant (%s)',
    async (path) => {
      const grant = pauseGrants();
      const client = new AbortController();
      const arrived = once(http.app.getHttpServer() as Server, 'request');
      const request = fetch(`${http.url}/1/${path}`, { signal: client.signal }).catch(() => 'aborted');
      const [, response] = (await arrived) as [unknown, ServerResponse];
      await grant.arrived();
      expect(await http.takenKeys()).toEqual(['room:1']);

      client.abort();
      await Promise.all([once(response, 'close'), request]);
      work.open();
      grant.open();

      await untilReleased();
      expect(runs).toEqual([['room:1']]);
    },
  );

  it.each(['before-pipes', 'after-pipes'])(
    'releases the lock and does not run if it times out at the moment of the grant (%s)',
    async (path) => {
      const grant = pauseGrants();
      const response = fetch(`${http.url}/1/${path}`);
      await grant.arrived();

      timeUp.next();
      expect((await response).status).toBe(408);
      work.open();
      grant.open();

      await untilReleased();
      expect(runs).toEqual([]);
    },
  );

  it.each(['interceptor', 'decorator'])('holds the key of a retry, and releases the earlier key (%s)', async (path) => {
    const response = fetch(`${http.url}/broken/${path}`);
    await work.arrived();
    expect(runs).toEqual([['room:broken'], ['room:spare']]);
    await eventually(async () => !(await http.takenKeys()).includes('room:broken'));
    expect(await http.takenKeys()).toEqual(['room:spare']);

    work.open();
    expect(await (await response).text()).toBe('spare');
    await untilReleased();
  });

  it('holds all keys of a retry that has only some in common with the earlier attempt', async () => {
    work.open();
    expect(await textOf('broken/two-keys')).toBe('spare');
    expect(runs).toEqual([
      ['hotel', 'room:broken'],
      ['hotel', 'room:spare'],
    ]);
  });

  it('does not run a retry whose arguments make no key', async () => {
    work.open();
    expect((await fetch(`${http.url}/broken/no-key`)).ok).toBe(false);
    expect(runs).toEqual([['room:broken']]);
  });

  it('does not run the retry of a skipped call while the lock is still taken', async () => {
    work.open();
    const release = await http.takeAsStranger('room:1');
    expect(await textOf('1/skipped')).toBe('skipped twice');
    await release();
  });

  it('makes a third attempt wait for the second, which has waited for the first', async () => {
    const text = textOf('1/three-times');
    for (const attempt of [1, 2, 3]) {
      await work.arrived(attempt);
      work.letOne();
    }
    await text;
    expect(work.mostInside).toBe(1);
  });

  it('finds only its own lock in the async context of a request that has not reached the method yet', async () => {
    const first = textOf('1/in-pairs');
    await eventually(() => batch.length === 1);
    expect(await Promise.all([first, textOf('2/in-pairs')])).toEqual(['room:1', 'room:2']);
  });

  it('acquires the lock of another method if a decorator passes the arguments to that method', async () => {
    expect(JSON.parse(await textOf('1/redirected'))).toEqual({ key: 'other', argumentCount: 2 });
  });

  it('keeps a last argument that is undefined on its way through a decorator', async () => {
    expect(await textOf('1/optional')).toBe('2');
  });

  it('is rejected if only the release shows that the lock was lost', async () => {
    const response = fetch(`${http.url}/1/strict`);
    await work.arrived();
    const release = await http.takeAsStranger('room:1');
    work.open();
    expect((await response).status).toBe(424);
    await release();
  });

  it.each([
    { path: 'observed', subscribers: 0 },
    { path: 'awaited', subscribers: 1 },
  ])('holds the lock after a timeout for as long as the Observable has a subscriber ($path)', async (row) => {
    const response = fetch(`${http.url}/1/${row.path}`);
    await work.arrived();
    timeUp.next();
    expect((await response).status).toBe(408);
    expect(subscriptions).toBe(row.subscribers);
    // `inspect()` uses the same connection, so Redis runs it after any release that was already sent.
    expect((await http.locks.inspect('room:1')) !== null).toBe(row.subscribers > 0);

    work.open();
    await untilReleased();
  });
});
