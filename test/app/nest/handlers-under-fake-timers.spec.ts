import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { Controller, Get } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';
import { startHttpApp, type HttpApp } from '../../support/http-app.js';
import { requestWithoutServer } from '../../support/serverless-request.js';

@Controller()
class Orders {
  @Get('pay')
  @WithLock('order', { wait: '10s' })
  async pay(): Promise<void> {}
}

let http: HttpApp;

beforeEach(async () => {
  http = await startHttpApp({ controllers: [Orders], lock: { connection: 'memory:' } });
});

afterEach(() => void jest.useRealTimers());

it('a request gets its lock while a test fakes all timers', async () => {
  jest.useFakeTimers();

  expect((await fetch(`${http.url}/pay`)).status).toBe(200);
});

it('a request for a taken lock is rejected when the test advances its timers beyond `wait`', async () => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] });
  await using _taken = await http.locks.acquire('order');

  const response = requestWithoutServer(http.app, '/pay');
  // The request must have asked for its lock within this turn of the event loop.
  await new Promise((resolve) => process.nextTick(resolve));
  jest.advanceTimersByTime(11_000);

  expect((await response).status).toBe(409);
});
