// Nest leaves the response to a handler with @Res(), even if that handler does not run.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import {
  Controller,
  GoneException,
  Header,
  HttpCode,
  Next,
  Param,
  Post,
  Redirect,
  Render,
  Res,
  UseInterceptors,
  type ExecutionContext,
  type NestInterceptor,
} from '@nestjs/common';
import type { NestExpressApplication } from '@nestjs/platform-express';
import { WithLock, type WithLockOptions } from 'nestjs-redis-lock';
import { concat, concatMap, of, take } from 'rxjs';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { eventually } from '../../../support/eventually.js';
import { PLATFORMS, startHttpApp, type HttpAppOptions } from '../../../support/http-app.js';
import { startRedis } from '../../../support/redis-server.js';

type Reply = { status(code: number): { send(body: string): unknown } };

const SKIP = { wait: 0, onBusy: 'skip' } as const;
const NO_RESPONSE = expect.stringMatching(/Hooks\.receive.*@Res\(\{ passthrough: true \}\)/u);

function respond(execution: ExecutionContext | undefined): void {
  execution?.switchToHttp().getResponse<Reply>().status(429).send('later');
}

/** Waits for a few turns of the event loop, as I/O would. */
async function someTurns(): Promise<void> {
  for (let turn = 0; turn < 10; turn += 1) await nextTurn();
}

function afterHandler(step: (execution: ExecutionContext) => unknown): NestInterceptor {
  return { intercept: (execution, next) => next.handle().pipe(concatMap(async () => step(execution))) };
}

/** Starts an app whose lock `hook:7` is already held elsewhere. */
async function serve(
  decorators: Parameters<typeof applyDecorators>[2],
  options: HttpAppOptions,
  responseParameter = Res(),
) {
  @Controller()
  class Hooks {
    async receive(@Param('id') _id: string, @responseParameter response: Reply): Promise<void> {
      void someTurns().then(() => void response.status(200).send('ran'));
    }
  }
  applyDecorators(Hooks.prototype, 'receive', [Post(':id'), ...decorators]);
  const app = await startHttpApp({ ...options, controllers: [Hooks] });
  await app.takeAsStranger('hook:7');

  const post = (id = 7, init: RequestInit = {}) =>
    fetch(`${app.url}/${id}`, { method: 'POST', redirect: 'manual', ...init });
  const outcome = async (id?: number) => post(id).then(async (each) => [each.status, await each.text()]);
  return { ...app, post, outcome, problems: () => app.log.at('warn', 'error') };
}

describe.each(PLATFORMS)('on $platform', ({ adapter }) => {
  describe.each(['hook:{0}', 'hook:{params.id}'])('a request with @Res() and the key %s', (key) => {
    const withOnBusy = (onBusy: NonNullable<WithLockOptions['onBusy']>, parameter?: ParameterDecorator) =>
      serve([WithLock(key, { wait: 0, onBusy })], { adapter }, parameter);

    it('gets an empty response if it is skipped, and otherwise that of its handler', async () => {
      const { outcome, problems } = await withOnBusy('skip');

      expect(await outcome()).toEqual([201, '']);
      expect(await outcome(8)).toEqual([200, 'ran']);
      expect(problems()).toEqual([]);
    });

    it('gets the status and the headers of its route, also with @Next()', async () => {
      const { post } = await serve([HttpCode(202), Header('x-hook', 'seen'), WithLock(key, SKIP)], { adapter }, Next());

      const { status, headers } = await post();
      expect([status, headers.get('x-hook')]).toEqual([202, 'seen']);
    });

    it('gets a response if it is skipped because Redis is down', async () => {
      const server = await startRedis();
      await server.stop();
      const lock = WithLock(key, { backendWait: 0, onBackendError: 'skip' });
      const { outcome } = await serve([lock], { adapter, lock: { connection: server.url } });

      expect(await outcome()).toEqual([201, '']);
    });

    it('releases its other locks if it is skipped', async () => {
      const { outcome, takenKeys } = await serve([WithLock('above'), WithLock(key, SKIP), WithLock('below')], {
        adapter,
      });

      expect(await outcome()).toEqual([201, '']);
      await eventually(async () => (await takenKeys()).join() === 'hook:7');
    });

    it('is redirected by @Redirect()', async () => {
      const { post, problems } = await serve([Redirect('/elsewhere'), WithLock(key, SKIP)], { adapter });

      expect([(await post()).status, problems()]).toEqual([302, []]);
    });

    it.each([
      ['response', respond, 429],
      ['exception', () => Promise.reject(new GoneException()), 410],
      ['unchanged result', () => undefined, 201],
    ])('gets the late %s of a global interceptor', async (_, step, status) => {
      const { post, problems } = await serve([WithLock(key, SKIP)], {
        adapter,
        configure: (app) =>
          app.useGlobalInterceptors(afterHandler((execution) => someTurns().then(() => step(execution)))),
      });

      expect([(await post()).status, problems()]).toEqual([status, []]);
    });

    it('gets a response behind an interceptor that only takes the first value', async () => {
      const first: NestInterceptor = { intercept: (_, next) => next.handle().pipe(take(1)) };
      const { outcome } = await serve([WithLock(key, SKIP), UseInterceptors(first)], { adapter });

      expect(await outcome()).toEqual([201, '']);
    });

    it("gets the late response of its handler's interceptor", async () => {
      const late = afterHandler((execution) => someTurns().then(() => respond(execution)));
      const { outcome } = await serve([WithLock(key, SKIP), UseInterceptors(late)], { adapter });

      expect(await outcome()).toEqual([429, 'later']);
    });

    it.each<[string, (send: () => void) => unknown]>([
      ['at once', (send) => send()],
      ['later', (send) => void someTurns().then(send)],
      ['from the timer that it returns', (send) => setTimeout(send, 20)],
      ['after the values of its Observable', (send) => concat(of('waiting'), someTurns().then(send))],
    ])('gets the response that onBusy sends %s, without a warning', async (_, schedule) => {
      const { outcome, problems } = await withOnBusy(({ execution }) => schedule(() => respond(execution)));

      expect([await outcome(), problems()]).toEqual([[429, 'later'], []]);
    });

    it('gets the result of onBusy with passthrough, without a warning', async () => {
      const { outcome, problems } = await withOnBusy(() => 'in progress', Res({ passthrough: true }));

      expect([await outcome(), problems()]).toEqual([[201, 'in progress'], []]);
    });

    it('causes one warning if the result of onBusy is dropped', async () => {
      let calls = 0;
      const { post, problems } = await withOnBusy(() => ({ calls: (calls += 1) }));

      void Promise.allSettled([post(), post()]);
      await eventually(() => calls === 2 && problems().length > 0);
      await someTurns();

      expect(problems()).toEqual([NO_RESPONSE]);
    });

    it('causes that warning when its client gives up, if onBusy returns nothing', async () => {
      const client = new AbortController();
      const { post, problems } = await withOnBusy(() => void someTurns().then(() => client.abort()));

      await expect(post(7, { signal: client.signal })).rejects.toThrow('aborted');

      expect(await eventually(() => problems()[0])).toEqual(NO_RESPONSE);
    });
  });
});

it('a skipped request with @Res() and @Render() gets its page', async () => {
  class SlowView {
    path = 'page';
    render(_options: object, done: (error: null, html: string) => void): void {
      void someTurns().then(() => done(null, 'the page'));
    }
  }
  const { outcome } = await serve([Render('page'), WithLock('hook:{0}', SKIP)], {
    configure: (app) => (app as NestExpressApplication).set('view', SlowView),
  });

  expect(await outcome()).toEqual([201, 'the page']);
});
