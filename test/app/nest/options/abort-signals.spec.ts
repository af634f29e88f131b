import { beforeAll, expect, it } from '@jest/globals';
import { getEventListeners } from 'node:events';
import { Controller, Get, RequestTimeoutException } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';
import { Checkpoint } from '../../../support/checkpoint.js';
import { startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { untilWaiting } from '../../../support/until-waiting.js';

const REQUESTS = 20;

/** This signal lives as long as the app, so listeners could pile up on it. */
const lasting = new AbortController();
let work: Checkpoint;

@Controller()
class Orders {
  @Get()
  @WithLock('order', { signal: lasting.signal, wait: 60_000 })
  async pay(): Promise<string> {
    await work.pass();
    return 'paid';
  }

  @WithLock('free')
  async plain(): Promise<void> {}
}

let http: HttpApp;

beforeAll(async () => {
  work = new Checkpoint();
  http = await startHttpApp({ controllers: [Orders] });
});

it('the signal of a decorator has one listener for all waiting requests, and ends their wait with its reason', async () => {
  const listeners = (): number => getEventListeners(lasting.signal, 'abort').length;
  const get = (): Promise<Response> => fetch(http.url);
  const answers = Array.from({ length: REQUESTS }, get);
  await untilWaiting(http.locks, 'order', REQUESTS - 1);
  expect(listeners()).toBe(1);
  work.open();
  for (const answer of answers) expect((await answer).status).toBe(200);
  expect(listeners()).toBe(0);

  work = new Checkpoint();
  const holder = get();
  await work.arrived();
  const waiter = get();
  await untilWaiting(http.locks, 'order');
  lasting.abort(new RequestTimeoutException('enough'));
  expect((await waiter).status).toBe(408);
  work.open();
  expect((await holder).status).toBe(200);
});

it('lock.signal is only created when it is read, because that is slower than acquiring a free lock', async () => {
  const { AbortController: Original } = globalThis;
  let made = 0;
  globalThis.AbortController = class extends Original {
    constructor() {
      super();
      made += 1;
    }
  };
  await http.app.get(Orders).plain();
  globalThis.AbortController = Original;
  expect(made).toBe(0);
});
