import { AsyncLocalStorage } from 'node:async_hooks';
import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Controller, Get, Injectable, Param, ServiceUnavailableException, Sse, UseInterceptors } from '@nestjs/common';
import type { CallHandler, NestInterceptor } from '@nestjs/common';
import { CurrentLock, RedisLockService, WithLock, type Lock } from 'nestjs-redis-lock';
import { concat, map, mergeMap, NEVER, of, repeat, retry, toArray, type Observable } from 'rxjs';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { openEvents } from '../../../support/server-sent-events.js';

const stage = { failures: 0, tokens: [] as number[], runs: 0 };

function interceptor(intercept: (next: CallHandler) => Observable<unknown>): NestInterceptor {
  return { intercept: (_, next) => intercept(next) };
}

const retrying = interceptor((next) => next.handle().pipe(retry(2)));
const repeating = interceptor((next) => next.handle().pipe(repeat(2), toArray()));
const cached = interceptor(() => of('cached'));
const endless = interceptor((next) => concat(next.handle(), NEVER));
const twice = interceptor((next) => next.handle().pipe(mergeMap((value) => [value, 'again'])));

const tenants = new AsyncLocalStorage<string>();
const settingTenant = interceptor((next) => tenants.run('acme', () => next.handle()));
const readingTenant = interceptor((next) => next.handle().pipe(map(() => tenants.getStore())));

/** Adds to each value whether the lock is free at that time. */
@Injectable()
class Asking implements NestInterceptor {
  constructor(private readonly locks: RedisLockService) {}

  intercept(_: unknown, next: CallHandler): Observable<unknown> {
    const ask = async (value: unknown): Promise<unknown> => [
      value,
      (await this.locks.inspect('1')) === null ? 'free' : 'taken',
    ];
    return next.handle().pipe(mergeMap(ask), toArray());
  }
}

/** Nest runs interceptors from the lowest decorator up, so those above `@WithLock()` run under the lock. */
@Controller(':id')
class OrderController {
  constructor(private readonly locks: RedisLockService) {}

  @Get('retried/inside')
  @UseInterceptors(retrying)
  @WithLock('{params.id}')
  async inside(@CurrentLock() lock: Lock): Promise<string> {
    return this.#work(lock);
  }

  @Get('retried/piped')
  @UseInterceptors(retrying)
  @WithLock('{0}')
  async piped(@Param('id') _id: string, @CurrentLock() lock: Lock): Promise<string> {
    return this.#work(lock);
  }

  @Get('retried/outside')
  @WithLock('{params.id}')
  @UseInterceptors(retrying)
  async outside(@CurrentLock() lock: Lock): Promise<string> {
    return this.#work(lock);
  }

  @Get('repeated')
  @UseInterceptors(repeating)
  @WithLock('{params.id}', { until: 'return' })
  async repeated(): Promise<unknown> {
    return this.locks.current()?.fencingToken;
  }

  @Get('cached')
  @UseInterceptors(cached)
  @WithLock('{params.id}')
  async cached(): Promise<string> {
    return 'not cached';
  }

  @Get('asked/above')
  @UseInterceptors(Asking)
  @WithLock('{params.id}')
  async askedAbove(): Promise<string> {
    return 'done';
  }

  @Get('asked/below')
  @WithLock('{params.id}')
  @UseInterceptors(Asking)
  async askedBelow(): Promise<string> {
    return 'done';
  }

  @Get('asked/two')
  @UseInterceptors(twice)
  @WithLock('{params.id}')
  @UseInterceptors(Asking)
  async askedTwo(): Promise<string> {
    return 'done';
  }

  @Get('tenant')
  @UseInterceptors(settingTenant)
  @WithLock('{params.id}')
  @UseInterceptors(readingTenant)
  async tenant(): Promise<string> {
    return 'done';
  }

  @Sse('endless')
  @UseInterceptors(endless)
  @WithLock('{params.id}')
  async endless(): Promise<object> {
    return { data: { is: 'there' } };
  }

  @Get('lazy')
  @WithLock('{params.id}')
  lazy(): PromiseLike<string> {
    return {
      then(onDone) {
        stage.runs += 1;
        return Promise.resolve('done').then(onDone);
      },
    };
  }

  async #work(lock: Lock): Promise<string> {
    stage.tokens.push(lock.isHeld ? lock.fencingToken : NaN);
    stage.failures -= 1;
    if (stage.failures >= 0) throw new ServiceUnavailableException('not yet');
    return 'done';
  }
}

describe('a handler with @WithLock() and interceptors', () => {
  let http: HttpApp;

  beforeAll(async () => {
    http = await startHttpApp({ controllers: [OrderController] });
  });

  afterEach(async () => {
    await eventually(async () => (await http.takenKeys()).length === 0);
    Object.assign(stage, { tokens: [], runs: 0 });
  });

  const get = (path: string): Promise<Response> => fetch(`${http.url}/1/${path}`);

  it.each([
    { where: 'inside', locks: 1 },
    { where: 'piped', locks: 1 },
    { where: 'outside', locks: 3 },
  ])('is locked each time an interceptor retries it ($where: $locks locks)', async ({ where, locks }) => {
    stage.failures = 2;
    const response = await get(`retried/${where}`);
    expect([response.status, await response.text()]).toEqual([200, 'done']);
    expect(stage.tokens).toEqual([expect.any(Number), expect.any(Number), expect.any(Number)]);
    expect(stage.tokens).not.toContain(NaN);
    expect(new Set(stage.tokens).size).toBe(locks);
  });

  it('takes another lock if an interceptor calls it again after the release', async () => {
    const [first = NaN, second = NaN] = (await (await get('repeated')).json()) as number[];
    expect(second).toBeGreaterThan(first);
  });

  it.each([
    { path: 'above', answer: [['done', 'taken']] },
    { path: 'below', answer: [['done', 'free']] },
    {
      path: 'two',
      answer: [
        ['done', 'taken'],
        ['again', 'free'],
      ],
    },
  ])('is locked for interceptors above @WithLock(), and released for those below it ($path)', async (row) => {
    expect(await (await get(`asked/${row.path}`)).json()).toEqual(row.answer);
  });

  it('releases its lock if an interceptor responds without calling it', async () => {
    expect(await (await get('cached')).text()).toBe('cached');
  });

  it('passes its result on in the async context that an inner interceptor has set', async () => {
    expect(await (await get('tenant')).text()).toBe('acme');
  });

  it('passes its value on at once, although an interceptor never completes', async () => {
    const stream = await openEvents(`${http.url}/1/endless`);
    await eventually(() => stream.events.length === 1);
    stream.close();
  });

  it('awaits its result once, because each then() of a lazy query runs the query', async () => {
    expect(await (await get('lazy')).text()).toBe('done');
    expect(stage.runs).toBe(1);
  });
});
