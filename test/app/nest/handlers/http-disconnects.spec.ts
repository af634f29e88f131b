import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { once, type EventEmitter } from 'node:events';
import {
  Controller,
  Get,
  Param,
  Req,
  Res,
  RequestTimeoutException,
  UseGuards,
  UseInterceptors,
  type CallHandler,
  type ExecutionContext,
  type NestInterceptor,
} from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';
import { race, Subject, switchMap, throwError, type Observable } from 'rxjs';
import { Checkpoint } from '../../../support/checkpoint.js';
import { eventually } from '../../../support/eventually.js';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { untilWaiting } from '../../../support/until-waiting.js';

const stage = {
  pipe: new Checkpoint(),
  work: new Checkpoint(),
  finished: 0,
  guarded: 0,
  timeUp: new Subject<void>(),
  closed: Promise.resolve<unknown>(undefined),
};

/** Provides the decorator's `signal` option. No test aborts it. */
const shutter = new AbortController();

/** Like an interceptor with `timeout()`, but the test chooses the time. */
const impatient: NestInterceptor = {
  intercept(context, next: CallHandler): Observable<unknown> {
    const response = context.switchToHttp().getResponse();
    stage.closed = once(response.raw ?? response, 'close');
    return race(next.handle(), stage.timeUp.pipe(switchMap(() => throwError(() => new RequestTimeoutException()))));
  },
};

const slowPipe = {
  async transform(value: unknown): Promise<unknown> {
    await stage.pipe.pass();
    return value;
  },
};

/** Waits until the client has disconnected. */
const slowGuard = {
  async canActivate(context: ExecutionContext): Promise<boolean> {
    const response = context.switchToHttp().getResponse();
    stage.guarded += 1;
    await once(response.raw ?? response, 'close');
    stage.guarded += 1;
    return true;
  },
};

/** Fastify keeps Node's request and response as `raw`. */
type Raw = EventEmitter & { readonly raw?: EventEmitter };

@Controller()
class SlowController {
  @Get('plain')
  @WithLock('it')
  async plain(): Promise<string> {
    return this.work();
  }

  @Get('stoppable')
  @WithLock('it', { signal: shutter.signal })
  async stoppable(): Promise<string> {
    return this.work();
  }

  @Get('slow-guard')
  @UseGuards(slowGuard)
  @WithLock('it')
  async slowGuard(): Promise<string> {
    return this.work();
  }

  @Get('long-poll/:source')
  @UseGuards(slowGuard)
  @WithLock('it')
  async longPoll(@Param('source') source: string, @Req() req: Raw, @Res() res: Raw): Promise<void> {
    const request = req.raw ?? req;
    const sources = { response: res.raw ?? res, request, socket: Reflect.get(request, 'socket') };
    await this.work();
    await new Promise((resolve) => Reflect.get(sources, source).on('close', resolve));
  }

  @Get('impatient')
  @WithLock('it')
  @UseInterceptors(impatient)
  async impatient(): Promise<string> {
    return this.work();
  }

  @Get('slow-pipe/:id')
  @WithLock('it')
  @UseInterceptors(impatient)
  async slowPipe(@Param('id', slowPipe) _id: string): Promise<string> {
    return this.work();
  }

  private async work(): Promise<string> {
    await stage.work.pass();
    stage.finished += 1;
    return 'done';
  }
}

describe.each(PLATFORMS)('a request that is given up, on $platform', ({ adapter }) => {
  let http: HttpApp;

  beforeAll(async () => {
    http = await startHttpApp({ adapter, controllers: [SlowController] });
  });

  afterEach(async () => {
    stage.work.open();
    await eventually(async () => (await http.takenKeys()).length === 0);
    Object.assign(stage, {
      pipe: new Checkpoint(),
      work: new Checkpoint(),
      finished: 0,
      guarded: 0,
      timeUp: new Subject(),
    });
  });

  const get = (path: string, signal?: AbortSignal): Promise<Response> =>
    fetch(`${http.url}/${path}`, { signal: signal ?? null });

  const PATHS = ['slow-guard', 'long-poll/response', 'long-poll/request', 'long-poll/socket'];

  it.each(PATHS)('runs and frees its key, although the client has disconnected in a guard (%s)', async (path) => {
    const client = new AbortController();
    const response = get(path, client.signal).catch(() => 'aborted');
    await eventually(() => stage.guarded === 1);
    client.abort();
    expect(await response).toBe('aborted');
    await eventually(() => stage.guarded === 2);
    stage.work.open();
    await eventually(async () => stage.finished === 1 && (await http.takenKeys()).length === 0);
  });

  it('leaves the queue when the client disconnects, also if the decorator has a signal', async () => {
    const release = await http.takeAsStranger('it');
    const client = new AbortController();
    const [gone, patient] = [get('stoppable', client.signal).catch(() => 'aborted'), get('stoppable')];
    await untilWaiting(http.locks, 'it', 2);
    client.abort();
    expect(await gone).toBe('aborted');
    await untilWaiting(http.locks, 'it');
    await release();
    stage.work.open();
    expect(await (await patient).text()).toBe('done');
    expect(stage.work.arrivals).toBe(1);
  });

  it('leaves no key in Redis, whenever the client disconnects', async () => {
    stage.work.open();
    const clients = Array.from({ length: 40 }, () => new AbortController());
    const responses = clients.map(({ signal }) => get('plain', signal).catch(() => 'aborted'));
    for (const client of clients) {
      await new Promise(setImmediate);
      client.abort();
    }
    await Promise.all(responses);
    await eventually(async () => (await http.takenKeys()).length === 0);
    expect(stage.finished).toBe(stage.work.arrivals);
    expect(stage.work.mostInside).toBeLessThanOrEqual(1);
  });

  it('leaves the queue when an outer interceptor unsubscribes', async () => {
    const release = await http.takeAsStranger('it');
    const response = get('impatient');
    await untilWaiting(http.locks, 'it');
    stage.timeUp.next();
    expect((await response).status).toBe(408);
    await untilWaiting(http.locks, 'it', 0);
    await release();
    expect(stage.work.arrivals).toBe(0);
  });

  it('keeps the lock until the handler has finished, although an outer interceptor has unsubscribed', async () => {
    const response = get('impatient');
    await stage.work.arrived();
    stage.timeUp.next();
    expect((await response).status).toBe(408);
    const second = get('plain');
    await untilWaiting(http.locks, 'it');
    expect([stage.work.inside, stage.finished]).toEqual([1, 0]);
    stage.work.letOne();
    await stage.work.arrived(2);
    expect(stage.finished).toBe(1);
    stage.work.open();
    expect((await second).status).toBe(200);
    expect(stage.work.mostInside).toBe(1);
  });

  it('frees its key at a timeout, also if the client has left before', async () => {
    const client = new AbortController();
    const response = get('slow-pipe/1', client.signal).catch(() => 'aborted');
    await stage.pipe.arrived();
    client.abort();
    await Promise.all([response, stage.closed]);
    stage.timeUp.next();
    await eventually(async () => (await http.takenKeys()).length === 0);
    stage.pipe.open();
  });

  it('does not start the handler after an outer interceptor has unsubscribed', async () => {
    const response = get('slow-pipe/1');
    await stage.pipe.arrived();
    stage.timeUp.next();
    expect((await response).status).toBe(408);
    await eventually(async () => (await http.takenKeys()).length === 0);
    stage.pipe.open();
    stage.work.open();
    expect(await (await get('plain')).text()).toBe('done');
    expect([stage.work.arrivals, stage.finished]).toEqual([1, 1]);
  });
});
