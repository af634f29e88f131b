import { beforeEach, describe, expect, it } from '@jest/globals';
import {
  Controller,
  Get,
  Param,
  Post,
  SetMetadata,
  UseInterceptors,
  type CallHandler,
  type ExecutionContext,
  type NestInterceptor,
  type Type,
} from '@nestjs/common';
import { CurrentLock, WithLock, type Lock, type RedisLockService } from 'nestjs-redis-lock';
import { mergeMap } from 'rxjs';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../../support/http-app.js';

type Method = (...args: unknown[]) => Promise<unknown>;

const ROUTE = 'route-of-contract';

/** Calls the function that the method returned for the route, like the interceptor of ts-rest. */
const callRoute: NestInterceptor = {
  intercept: (execution: ExecutionContext, next: CallHandler<Record<string, () => unknown>>) =>
    next
      .handle()
      .pipe(mergeMap(async (work) => work[Reflect.getMetadata(ROUTE, execution.getHandler()) as string]?.())),
};

/** Like `@TsRestHandler()` with several routes: creates a handler for each route, which calls the method. */
const Routes: MethodDecorator = (target, key, descriptor) => {
  const original = descriptor.value as Method;
  for (const [route, verb] of Object.entries({ create: Post, show: Get })) {
    const name = `${String(key)}_${route}`;
    (target as Record<string, Method>)[name] = async function (...args) {
      return original.apply(this, args);
    };
    const parameters: unknown = Reflect.getMetadata('__routeArguments__', target.constructor, key);
    if (parameters !== undefined) Reflect.defineMetadata('__routeArguments__', parameters, target.constructor, name);
    const made = Object.getOwnPropertyDescriptor(target, name) as PropertyDescriptor;
    verb(`${String(key)}/:id`)(target, name, made);
    for (const mark of Reflect.getMetadataKeys(original) as unknown[])
      SetMetadata(mark, Reflect.getMetadata(mark, original))(target, name, made);
    SetMetadata(ROUTE, route)(target, name, made);
    UseInterceptors(callRoute)(target, name, made);
  }
};

const PLACES: Readonly<Record<string, (lock: MethodDecorator) => readonly MethodDecorator[]>> = {
  above: (lock) => [lock, Routes],
  below: (lock) => [Routes, lock],
};

let locks: RedisLockService;
let passed: (Lock | undefined)[];

/** Creates a controller whose routes return whether order 7 is locked. */
function controllerWith(decorators: readonly MethodDecorator[]): Type {
  const isLocked = async (): Promise<boolean> => (await locks.inspect('order:7')) !== null;
  class Orders {
    async pay(_id: string, lock?: Lock): Promise<object> {
      passed.push(lock);
      return { create: isLocked, show: isLocked };
    }

    async pay_all(): Promise<object> {
      return { create: isLocked, show: isLocked };
    }
  }
  Param('id')(Orders.prototype, 'pay', 0);
  CurrentLock()(Orders.prototype, 'pay', 1);
  applyDecorators(Orders.prototype, 'pay_all', [Routes]);
  applyDecorators(Orders.prototype, 'pay', decorators);
  Controller()(Orders);
  return Orders;
}

describe.each(PLATFORMS)('the handlers that a decorator creates for several routes, on $platform', ({ adapter }) => {
  let http: HttpApp | undefined;

  beforeEach(() => {
    passed = [];
  });

  const start = async (decorators: readonly MethodDecorator[]): Promise<HttpApp> => {
    http = await startHttpApp({ adapter, controllers: [controllerWith(decorators)] });
    ({ locks } = http);
    return http;
  };

  it.each(
    Object.entries(PLACES).flatMap(([place, order]) =>
      ['order:{params.id}', 'order:{0}'].map((key) => [place, key, order] as const),
    ),
  )('are locked by @WithLock() %s that decorator (%s)', async (_, key, order) => {
    const { url } = await start(order(WithLock(key) as MethodDecorator));
    for (const method of ['GET', 'POST']) {
      const response = await fetch(`${url}/pay/7`, { method });
      expect(await response.text()).toBe('true');
    }
    expect(passed).toEqual([7, 7].map(() => expect.objectContaining({ key: 'order:7' })));
    expect(await (await fetch(`${url}/pay_all/7`)).text()).toBe('false');
    expect(await locks.inspect('order:7')).toBeNull();
  });
});
