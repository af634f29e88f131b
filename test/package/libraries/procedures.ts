// What clients of tRPC, oRPC and ts-rest get for a lock error.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { test, type TestContext } from 'node:test';
import { Controller, Injectable, type ModuleMetadata } from '@nestjs/common';
import { oc } from '@orpc/contract';
import { Implement, implement } from '@orpc/nest';
import { initContract } from '@ts-rest/core';
import { tsRestHandler, TsRestHandler } from '@ts-rest/nest';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { Mutation, Router, TRPCModule } from 'nestjs-trpc';
import { LockErrors, orpcModule } from './lock-errors.js';
import { startApp } from './start-app.js';

const KEY = 'order:of-alice';

@Injectable()
class Orders {
  constructor(private readonly locks: RedisLockService) {}

  pay() {
    return this.locks.withLock(KEY, { wait: 0 }, () => 'paid');
  }

  /** Has a bug: it does not acquire the lock. */
  async refund() {
    this.locks.assertLocked(KEY);
  }
}

@Router({ alias: 'orders' })
class TrpcRouter {
  constructor(private readonly orders: Orders) {}

  @Mutation()
  service() {
    return this.orders.pay();
  }

  @Mutation()
  @WithLock(KEY, { wait: 0 })
  async decorator() {
    return 'paid';
  }

  @Mutation()
  bug() {
    return this.orders.refund();
  }
}

const orpcRoute = (name: string) => oc.route({ method: 'POST', path: `/orpc/${name}` });
const ORPC = { service: orpcRoute('service'), decorator: orpcRoute('decorator'), bug: orpcRoute('bug') };

@Controller()
class OrpcController {
  constructor(private readonly orders: Orders) {}

  @Implement(ORPC.service)
  service() {
    return implement(ORPC.service).handler(() => this.orders.pay());
  }

  @Implement(ORPC.decorator)
  @WithLock(KEY, { wait: 0 })
  async decorator() {
    return implement(ORPC.decorator).handler(() => 'paid');
  }

  @Implement(ORPC.bug)
  bug() {
    return implement(ORPC.bug).handler(() => this.orders.refund());
  }
}

const contract = initContract();
const restRoute = (name: string) =>
  contract.mutation({
    method: 'POST',
    path: `/ts-rest/${name}`,
    body: contract.noBody(),
    responses: { 200: contract.type<unknown>() },
  });
const REST = {
  service: restRoute('service'),
  decorator: restRoute('decorator'),
  above: restRoute('above'),
  bug: restRoute('bug'),
};
const restHandler = (route: typeof REST.bug, work: () => Promise<unknown>) =>
  tsRestHandler(route, async () => ({ status: 200, body: await work() }));

@Controller()
class TsRestController {
  constructor(
    private readonly orders: Orders,
    private readonly locks: RedisLockService,
  ) {}

  @TsRestHandler(REST.service)
  async service() {
    return restHandler(REST.service, () => this.orders.pay());
  }

  @TsRestHandler(REST.decorator)
  @WithLock(KEY, { wait: 0 })
  async decorator() {
    return restHandler(REST.decorator, () => this.isTaken());
  }

  @WithLock(KEY, { wait: 0 })
  @TsRestHandler(REST.above)
  async above() {
    return restHandler(REST.above, () => this.isTaken());
  }

  @TsRestHandler(REST.bug)
  async bug() {
    return restHandler(REST.bug, () => this.orders.refund());
  }

  private async isTaken() {
    return (await this.locks.inspect(KEY)) !== null;
  }
}

/** Returns the port of a server on loopback that has stopped. */
async function portOfStoppedServer() {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

/** Returns the status for each error, and what the response reveals. */
async function responsesOf(t: TestContext, path: string, parts: ModuleMetadata) {
  const all = { ...parts, providers: [Orders, ...(parts.providers ?? [])] };
  const port = await portOfStoppedServer();
  const summaryOf = ({ status, text }: { status: number; text: string }) =>
    `${status}${text.includes(KEY) ? ' key' : ''}${text.includes(`127.0.0.1:${port}`) ? ' address' : ''}`;

  const shop = await startApp(t, all);
  const call = async (route: string) => summaryOf(await shop.request('POST', `${path}${route}`));
  assert.equal(await call('service'), '200');
  const lock = await shop.locks.acquire(KEY);
  const responses = { service: await call('service'), decorator: await call('decorator'), bug: await call('bug') };
  await lock.release();

  const cutOff = await startApp(t, all, { connection: `redis://127.0.0.1:${port}`, defaults: { backendWait: 100 } });
  return { ...responses, outage: summaryOf(await cutOff.request('POST', `${path}service`)) };
}

const MAPPED = { service: '409', decorator: '409', bug: '500', outage: '503' };

test('tRPC sends a 500 with the key, but not the address of Redis', async (t) => {
  const responses = await responsesOf(t, 'trpc/orders.', { imports: [TRPCModule.forRoot()], providers: [TrpcRouter] });
  assert.deepEqual(responses, { service: '500 key', decorator: '500 key', bug: '500 key', outage: '500 key' });
});

test('tRPC with the middleware of the manual sends the right status, and reveals nothing', async (t) => {
  const imports = [TRPCModule.forRoot({ globalMiddlewares: [LockErrors] })];
  assert.deepEqual(await responsesOf(t, 'trpc/orders.', { imports, providers: [TrpcRouter, LockErrors] }), MAPPED);
});

test('oRPC sends a 500 for each lock error inside a procedure', async (t) => {
  const responses = await responsesOf(t, 'orpc/', { controllers: [OrpcController] });
  assert.deepEqual(responses, { service: '500', decorator: '409', bug: '500', outage: '500' });
});

test('oRPC with the interceptor of the manual sends the right status', async (t) => {
  assert.deepEqual(await responsesOf(t, 'orpc/', { imports: [orpcModule], controllers: [OrpcController] }), MAPPED);
});

test('ts-rest sends the right status by itself', async (t) => {
  assert.deepEqual(await responsesOf(t, 'ts-rest/', { controllers: [TsRestController] }), MAPPED);
});

test('the work of ts-rest runs under a lock above or below its decorator', async (t) => {
  const { request } = await startApp(t, { controllers: [TsRestController], providers: [Orders] });
  for (const route of ['above', 'decorator'])
    assert.deepEqual(await request('POST', `ts-rest/${route}`), { status: 200, text: 'true' });
});
