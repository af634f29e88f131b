import { beforeEach, describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { Controller, Get, UseInterceptors, type NestInterceptor, type Type } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';
import { mergeMap } from 'rxjs';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { Checkpoint } from '../../../support/checkpoint.js';
import { eventually } from '../../../support/eventually.js';
import { PLATFORMS, startHttpApp } from '../../../support/http-app.js';
import { requestWithoutServer } from '../../../support/serverless-request.js';
import { untilWaiting } from '../../../support/until-waiting.js';

const LAZY = Symbol('ORPC_LAZY_SYMBOL');

let work: Checkpoint;
let responses: ServerResponse[];

beforeEach(() => {
  work = new Checkpoint();
  responses = [];
});

/** Like the interceptor of oRPC 1.15: does the work, writes the response, and completes when that has closed. */
const implementing: NestInterceptor = {
  intercept(execution, next) {
    const reply = execution.switchToHttp().getResponse();
    const response: ServerResponse = reply.raw ?? reply;
    responses.push(response);

    return next.handle().pipe(
      mergeMap(async () => {
        await work.pass();
        if (!response.destroyed) await once(response.end('paid'), 'close');
      }),
    );
  },
};

/** Like `@Implement()` on a nested contract: the handler is generated from a method that is generated too. */
const NestedRoutes: MethodDecorator = (target, name, descriptor: PropertyDescriptor) => {
  const prototype = target as Record<string, (...args: unknown[]) => unknown>;
  const [router, route] = [`${String(name)}_orders`, `${String(name)}_orders_pay`];
  prototype[router] = async function (...args) {
    return descriptor.value.apply(this, args);
  };
  prototype[route] = async function (...args) {
    return this[router]?.(...args);
  };
  applyDecorators(target, route, [Route]);
};

const Route: MethodDecorator = (...method) => {
  Get('pay')(...method);
  UseInterceptors(implementing)(...method);
};

const Locked = WithLock('order') as MethodDecorator;
const procedure = { '~orpc': {} };

function controllerWith(decorators: readonly MethodDecorator[], result: unknown): Type {
  @Controller()
  class Orders {
    async pay(): Promise<unknown> {
      return result;
    }
  }
  applyDecorators(Orders.prototype, 'pay', decorators);
  return Orders;
}

describe.each([
  ['a function, with the lock above', [Locked, Route], () => undefined],
  ['a procedure, with the lock above', [Locked, Route], procedure],
  ['a procedure, with the lock below', [Route, Locked], procedure],
  ['a lazy procedure, with the lock above', [Locked, Route], { [LAZY]: {} }],
  ['a procedure of a nested contract, with the lock above', [Locked, NestedRoutes], procedure],
])('work that an interceptor does for %s', (_, decorators, result) => {
  it.each(PLATFORMS)('keeps the lock although the client disconnects, on $platform', async ({ adapter }) => {
    const http = await startHttpApp({ adapter, controllers: [controllerWith(decorators, result)] });
    const client = new AbortController();
    const first = fetch(`${http.url}/pay`, { signal: client.signal }).catch(() => 'aborted');
    await work.arrived();
    client.abort();
    await eventually(() => responses[0]?.destroyed);

    const second = fetch(`${http.url}/pay`);
    await untilWaiting(http.locks, 'order');
    work.open();

    expect([await first, await (await second).text(), work.mostInside]).toEqual(['aborted', 'paid', 1]);
  });

  it('releases the lock without a server, where the response never closes', async () => {
    const { app } = await startHttpApp({ controllers: [controllerWith(decorators, result)] });
    work.open();

    const answers = [await requestWithoutServer(app, '/pay'), await requestWithoutServer(app, '/pay')];

    expect(answers.map(({ text }) => text)).toEqual(['paid', 'paid']);
  });
});

it('a result is not read before Nest sends it, so a getter that throws only fails its own request', async () => {
  const result = {
    get total(): never {
      throw new Error('not loaded');
    },
  };
  const http = await startHttpApp({ controllers: [controllerWith([Get('pay'), Locked], result)] });

  expect((await fetch(`${http.url}/pay`)).status).toBe(500);
  expect(await http.takenKeys()).toEqual([]);
});
