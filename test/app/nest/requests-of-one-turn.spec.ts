import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { Controller, Get, Param, UseInterceptors, type NestInterceptor } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';
import { Observable } from 'rxjs';
import { Checkpoint } from '../../support/checkpoint.js';
import { eventually } from '../../support/eventually.js';
import { startHttpApp, type HttpApp } from '../../support/http-app.js';

const IDS = Array.from({ length: 16 }, (_, index) => String(index));

let work: Checkpoint;
let served: string[];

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

@Controller()
class Orders {
  @Get('own-key/:id')
  @WithLock('order:{0}')
  async ownKey(@Param('id') id: string): Promise<void> {
    served.push(id);
    await work.pass();
  }

  @Get('given-up')
  @WithLock('order:1')
  @UseInterceptors(givingUp)
  async givenUp(): Promise<void> {
    served.push('given up');
  }
}

beforeEach(() => {
  work = new Checkpoint();
  served = [];
});

afterEach(() => {
  work.open();
  jest.useRealTimers();
  jest.restoreAllMocks();
});

/** Sends all requests while the app cannot run, so that it reads them in one turn of the event loop. */
async function sendTogether(http: HttpApp, paths: readonly string[]): Promise<Socket[]> {
  let accepted = 0;
  http.app.getHttpServer().on('connection', () => (accepted += 1));
  const sockets = paths.map(() => connect(Number(new URL(http.url).port), '127.0.0.1'));
  await Promise.all(sockets.map((socket) => once(socket, 'connect')));
  await eventually(() => accepted >= paths.length);

  for (const [index, socket] of sockets.entries())
    socket.write(`GET /${paths[index]} HTTP/1.1\r\nHost: app\r\nConnection: close\r\n\r\n`);
  return sockets;
}

/** Returns a function that says how often this process has written to Redis since. */
function countWritesToRedis(): () => number {
  const port = Number(new URL(process.env.TEST_REDIS_URL ?? '').port);
  const spies = [jest.spyOn(Socket.prototype, '_write'), jest.spyOn(Socket.prototype as Required<Socket>, '_writev')];
  return () =>
    spies.flatMap(({ mock }) => mock.contexts as Socket[]).filter((socket) => socket.remotePort === port).length;
}

it('requests that arrive together share their writes to Redis', async () => {
  const http = await startHttpApp({ controllers: [Orders] });
  await http.locks.withLock('connected', () => undefined);
  const writes = countWritesToRedis();

  const sockets = await sendTogether(
    http,
    IDS.map((id) => `own-key/${id}`),
  );
  await work.arrived(IDS.length);

  expect(writes()).toBeLessThanOrEqual(IDS.length / 2);
  work.open();
  for (const socket of sockets) expect(await text(socket)).toMatch(/^HTTP\/1.1 200/u);
  expect(served.toSorted()).toEqual(IDS.toSorted());
});

it('a request that is given up before the end of its turn does not run, and leaves no lock', async () => {
  const http = await startHttpApp({ controllers: [Orders] });
  work.open();

  expect(await (await fetch(`${http.url}/given-up`)).text()).toBe('gave up');
  await fetch(`${http.url}/own-key/1`);

  expect(served).toEqual(['1']);
  expect(await http.takenKeys()).toEqual([]);
});

it('a request gets its lock while a test fakes all timers', async () => {
  const http = await startHttpApp({ controllers: [Orders], lock: { connection: 'memory:' } });
  work.open();
  jest.useFakeTimers();

  expect((await fetch(`${http.url}/own-key/1`)).status).toBe(200);
});
