import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import {
  Controller,
  GoneException,
  Injectable,
  Param,
  Sse,
  UseInterceptors,
  type CallHandler,
  type MessageEvent,
} from '@nestjs/common';
import { LockNotAcquiredError, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { concat, concatMap, defer, of, tap, throwError, type Observable } from 'rxjs';
import { Checkpoint } from '../../support/checkpoint.js';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../support/http-app.js';
import { withoutLeak } from '../../support/leaks.js';

const stage = { begun: new Checkpoint(), seen: [] as unknown[] };

const spy = {
  intercept: (_: unknown, next: CallHandler) =>
    next.handle().pipe(tap({ error: (error: unknown) => stage.seen.push(error) })),
};

/** Emits an event, and the result of `work` after the client has received the headers. */
function later(work: () => Promise<unknown>): Observable<MessageEvent> {
  return concat(
    of({ data: 'begun' }),
    defer(() => stage.begun.pass()).pipe(
      concatMap(() => work()),
      concatMap((data) => of({ data: String(data) })),
    ),
  );
}

@Injectable()
class Events {
  constructor(protected readonly locks: RedisLockService) {}

  @Sse('service/:id')
  @UseInterceptors(spy)
  service(@Param('id') id: string): Observable<MessageEvent> {
    return later(() => this.locks.withLock(`order:${id}`, { wait: 0 }, () => 'ran'));
  }
}

@Controller()
class EventController extends Events {
  @Sse('decorated/:id')
  @WithLock('list:{params.id}')
  decorated(@Param('id') id: string): Observable<MessageEvent> {
    return this.service(id);
  }

  @Sse('busy/:id')
  @WithLock('order:{params.id}', { wait: 50 })
  busy(): Observable<MessageEvent> {
    return of();
  }

  @Sse('early/:id')
  early(@Param('id') id: string): Observable<MessageEvent> {
    return throwError(() => new LockNotAcquiredError({ key: `order:${id}`, waitedMs: 1, retryAfterMs: 4_100 }));
  }

  @Sse('own')
  own(): Observable<MessageEvent> {
    return later(() => Promise.reject(new GoneException('its own')));
  }
}

describe.each(PLATFORMS)('an error in server-sent events, on $platform', ({ adapter }) => {
  let http: HttpApp;

  beforeAll(async () => {
    http = await startHttpApp({ adapter, controllers: [EventController] });
  });

  afterEach(async () => {
    Object.assign(stage, { begun: new Checkpoint(), seen: [] });
    expect(await http.takenKeys()).toEqual([]);
  });

  /** Reads the whole stream. The handler continues when the headers have arrived. */
  async function read(path: string): Promise<string> {
    const response = await fetch(`${http.url}/${path}`, { headers: { accept: 'text/event-stream' } });
    expect(response.status).toBe(200);
    stage.begun.open();
    return response.text();
  }

  it.each(['service', 'decorated', 'busy'])(
    'is sent as an event without the key, if the stream has started (%s)',
    async (path) => {
      const release = await http.takeAsStranger('order:secret');
      const text = withoutLeak(await read(`${path}/secret`), 'order:', 'list:');
      await release();
      expect(text).toMatch(/event: error\n.*This resource is busy/s);
    },
  );

  it('reaches the interceptors of the handler unchanged', async () => {
    const release = await http.takeAsStranger('order:secret');
    await read('service/secret');
    await release();
    expect(stage.seen).toEqual([expect.any(LockNotAcquiredError)]);
    expect(stage.seen).toMatchObject([{ key: 'order:secret', name: 'LockNotAcquiredError' }]);
  });

  it('gets its response from the filter if nothing has been sent yet', async () => {
    const response = await fetch(`${http.url}/early/secret`, { headers: { accept: 'text/event-stream' } });
    const body = withoutLeak(await response.json(), 'order:');
    expect([response.status, response.headers.get('retry-after'), body]).toMatchObject([
      409,
      '5',
      { code: 'LOCK_NOT_ACQUIRED' },
    ]);
  });

  it('is not changed if it is not an error of this package', async () => {
    expect(await read('own')).toMatch(/event: error\n.*its own/s);
  });
});
