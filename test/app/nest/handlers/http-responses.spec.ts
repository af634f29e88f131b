import { beforeAll, describe, expect, it } from '@jest/globals';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Controller, ForbiddenException, Get, HttpCode, NotFoundException, Param, UseGuards } from '@nestjs/common';
import {
  CurrentLock,
  LockClosedError,
  LockNotAcquiredError,
  RedisLockService,
  WithLock,
  type Lock,
  type LockBusyContext,
} from 'nestjs-redis-lock';
import { of } from 'rxjs';
import { Checkpoint } from '../../../support/checkpoint.js';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { startRedis } from '../../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import { untilWaiting } from '../../../support/until-waiting.js';

const stage = { work: new Checkpoint() };

function describeBusy({ error, params, args, target, transport, execution }: LockBusyContext<[string]>): object {
  return { key: error.key, ids: [params.id, args[0]], target, transport, handler: execution?.getHandler().name };
}

@Controller('busy/:id')
class BusyController {
  @Get('instead')
  @HttpCode(202)
  @WithLock('{params.id}', { wait: 0, onBusy: describeBusy })
  async instead(@Param('id') _id: string): Promise<object> {
    return { ran: true };
  }

  @Get('forbid')
  @WithLock('{params.id}', {
    wait: 0,
    onBusy: () => {
      throw new ForbiddenException('not you');
    },
  })
  async forbid(): Promise<void> {}

  @Get('stream')
  @WithLock('{params.id}', { wait: 0, onBusy: () => of({ emitted: 1 }) })
  async stream(): Promise<void> {}

  @Get('plain')
  @WithLock('{params.id}', { wait: 0 })
  async plain(): Promise<void> {}

  @Get('lost')
  @WithLock('{params.id}', { onLost: 'reject' })
  async lost(): Promise<never> {
    await stage.work.pass();
    throw new NotFoundException('its own');
  }

  @Get('lost-at-once')
  @WithLock('{params.id}', { onLost: 'reject', maxHold: 1 })
  async lostAtOnce(): Promise<string> {
    return sleep(20, 'done');
  }
}

/** A payment that needs a second lock in the middle, and cannot get it. */
@Controller()
class Payments {
  constructor(private readonly locks: RedisLockService) {}

  @Get('first')
  async first(): Promise<void> {
    await this.#second();
  }

  @Get('decorated')
  @WithLock('payment')
  async decorated(): Promise<void> {
    await this.#second();
  }

  @Get('with-lock')
  async withLock(): Promise<void> {
    await this.locks.withLock('payment', () => this.#second());
  }

  @Get('with-taken-lock')
  async withTakenLock(): Promise<void> {
    await this.locks.withLock('payment', async () => {
      throw new LockNotAcquiredError({ key: 'stock', waitedMs: 1, retryAfterMs: 1 });
    });
  }

  @Get('iterated')
  async iterated(): Promise<void> {
    await this.steps().next();
  }

  @WithLock('payment')
  async *steps(): AsyncGenerator<void> {
    yield await this.#second();
  }

  #second(): Promise<never> {
    return Promise.reject(new LockClosedError('stock'));
  }
}

describe.each(PLATFORMS)('the response when a handler does not get or keep its lock, on $platform', ({ adapter }) => {
  let http: HttpApp;

  beforeAll(async () => {
    http = await startHttpApp({ adapter, controllers: [BusyController, Payments] });
  });

  const get = (path: string): Promise<Response> => fetch(`${http.url}/${path}`);

  async function getTaken(path: string): Promise<Response> {
    const release = await http.takeAsStranger('taken');
    const response = await get(`busy/taken/${path}`);
    await release();
    return response;
  }

  it('has status 409, and Retry-After if an earlier hold of the key was measured', async () => {
    const holder = await http.locks.acquire('known');
    const second = http.locks.acquire('known');
    await untilWaiting(http.locks, 'known');
    await holder.release();
    const lock = await second;
    const response = await get('busy/known/plain');
    await lock.release();
    // Retry-After follows the measured hold time, not the 30 seconds that remain of the lease.
    expect([response.status, Number(response.headers.get('retry-after'))]).toEqual([409, expect.closeTo(1, -1)]);
  });

  it('has no Retry-After if no hold was measured', async () => {
    const response = await getTaken('plain');
    expect([response.status, response.headers.get('retry-after')]).toEqual([409, null]);
  });

  it('has the result of an onBusy function', async () => {
    const response = await getTaken('instead');
    expect(response.status).toBe(202);
    expect(await response.json()).toEqual({
      key: 'taken',
      ids: ['taken', 'taken'],
      target: 'BusyController.instead',
      transport: 'http',
      handler: 'instead',
    });
    expect(await (await get('busy/free/instead')).json()).toEqual({ ran: true });
  });

  it('has the value of an Observable that an onBusy function returns', async () => {
    expect(await (await getTaken('stream')).json()).toEqual({ emitted: 1 });
  });

  it('has the error of an onBusy function', async () => {
    const response = await getTaken('forbid');
    expect([response.status, await response.json()]).toMatchObject([403, { message: 'not you' }]);
  });

  it('has the error of the handler, although the lock was lost too', async () => {
    const answer = get('busy/1/lost');
    await stage.work.arrived();
    await http.locks.forceRelease('1');
    stage.work.open();
    expect([(await answer).status, await (await answer).json()]).toMatchObject([404, { message: 'its own' }]);
    stage.work = new Checkpoint();
  });

  it('is not 503 after work under another lock, because clients would repeat that work', async () => {
    const statuses = ['first', 'decorated', 'with-lock', 'iterated', 'with-taken-lock'].map(
      async (path) => (await get(path)).status,
    );
    expect(await Promise.all(statuses)).toEqual([503, 424, 424, 424, 409]);
  });
});

const runs: (Lock | undefined)[] = [];

@Controller()
class BrokenController {
  @Get('skip')
  @WithLock('broken', { wait: 0, onBackendError: 'skip' })
  async skip(): Promise<string> {
    return 'ran';
  }

  @Get('run')
  @WithLock('broken', { wait: 0, onBackendError: 'run' })
  async run(@CurrentLock() lock: Lock | undefined): Promise<string> {
    runs.push(lock);
    return 'ran';
  }

  @Get('missing')
  @WithLock('order:{query.id}')
  async missing(): Promise<void> {}

  @Get('guarded')
  @UseGuards({ canActivate: () => false })
  @WithLock('order')
  async guarded(): Promise<void> {}
}

/** Sends the headers before the handler runs, as some servers do for slow requests. */
function sendHeaders(_: IncomingMessage, response: ServerResponse, next: () => void): void {
  response.flushHeaders();
  next();
}

describe.each(PLATFORMS)('on $platform', ({ adapter }) => {
  let http: HttpApp;

  it('without Redis, onBackendError skips the handler or runs it unlocked, but keys and guards still refuse', async () => {
    http = await startHttpApp({
      adapter,
      controllers: [BrokenController],
      lock: { connection: 'redis://127.0.0.1:1' },
    });
    const read = async (path: string): Promise<string> => (await fetch(`${http.url}/${path}`)).text();
    expect([await read('skip'), await read('run')]).toEqual(['', 'ran']);
    const statuses = ['missing', 'guarded'].map(async (path) => (await fetch(`${http.url}/${path}`)).status);
    expect(await Promise.all(statuses)).toEqual([400, 403]);
    expect(runs.splice(0)).toEqual([undefined]);
    expect(http.log.at('warn').join('\n')).toMatch(/BrokenController\.run runs WITHOUT its lock/);
  });

  it.each(['release', 'extend', 'handOff'] as const)(
    'the response is not 503 if Redis fails in %s(), because clients would repeat the work before it',
    async (method) => {
      const redis = await startRedis();
      @Controller()
      class PayController {
        @Get('pay')
        async pay(): Promise<void> {
          const lock = await http.locks.acquire('order');
          await redis.kill();
          await lock[method]();
        }
      }
      const lock = { connection: redis.url, commandTimeout: 1_000, shutdownGrace: 0 };
      http = await startHttpApp({ adapter, controllers: [PayController], lock });

      const response = await fetch(`${http.url}/pay`);
      expect([response.status, await response.json()]).toMatchObject([424, { code: 'LOCK_BACKEND' }]);
    },
  );

  it('a response whose headers were already sent ends when the lock is taken or lost', async () => {
    http = await startHttpApp({ adapter, controllers: [BusyController], configure: (app) => app.use(sendHeaders) });
    const release = await http.takeAsStranger('taken');
    for (const path of ['taken/plain', 'free/lost-at-once']) {
      const answer = fetch(`${http.url}/busy/${path}`).then((response) => response.text());
      const timeUp = sleep(HANG_TIMEOUT_MS, 'still open', { ref: false });
      expect([path, await Promise.race([answer.catch(() => 'cut off'), timeUp])]).not.toEqual([path, 'still open']);
    }
    await release();
  });
});
