import { describe, expect, it } from '@jest/globals';
import {
  Catch,
  Controller,
  Get,
  HttpException,
  Injectable,
  Query,
  UseFilters,
  UseGuards,
  type ArgumentsHost,
  type CanActivate,
  type ClassProvider,
  type ExceptionFilter,
  type Type,
} from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import {
  CurrentLock,
  LockLostError,
  LockNotAcquiredError,
  RedisLockModule,
  RedisLockService,
  WithLock,
  type Lock,
} from 'nestjs-redis-lock';
import { setTimeout as pause } from 'node:timers/promises';
import { PLATFORMS, startHttpApp, type HttpApp, type HttpAppOptions } from '../../../support/http-app.js';
import { withoutLeak } from '../../../support/leaks.js';
import { rejection } from '../../../support/watch.js';

const KEY = 'order:secret';

/** An app's own error, which wraps the original error as its `cause`. */
class PaymentError extends Error {}

/** The errors that a handler may throw after a lost lock has aborted its work. `cause` is the `AbortError`. */
const LOSSES: Readonly<Record<string, (cause: unknown) => unknown>> = {
  itself: (cause) => cause,
  payment: (cause) => new PaymentError('not paid', { cause }),
  'http-exception': (cause) => new HttpException('not paid', 402, { cause }),
  'http-error': (cause) =>
    Object.assign(new Error('not paid', { cause }), { expose: true, status: 402, statusCode: 402 }),
};

let caught: any;

class AnsweringFilter implements ExceptionFilter {
  catch(error: any, host: ArgumentsHost): void {
    caught = error;
    const response = host.switchToHttp().getResponse<{ status(code: number): { send(body: unknown): void } }>();
    const { code, waitedMs } = error;
    const status = error.getStatus?.() as number | undefined;
    response.status(423).send({ by: this.constructor.name, name: error.constructor.name, code, waitedMs, status });
  }
}

@Catch(LockNotAcquiredError)
class BusyFilter extends AnsweringFilter {}

@Catch(PaymentError)
class PaymentFilter extends AnsweringFilter {}

@Catch(HttpException)
class HttpFilter extends AnsweringFilter {}

@Catch()
class CatchAllFilter extends AnsweringFilter {}

@Injectable()
class LockingGuard implements CanActivate {
  constructor(private readonly locks: RedisLockService) {}

  async canActivate(): Promise<boolean> {
    return this.locks.withLock(KEY, { wait: 0 }, () => true);
  }
}

const nothing = (): void => undefined;

/** A controller whose work loses its lock. `ofMethod` decorates its method `service()`. */
function ordersWith(ofMethod: MethodDecorator = nothing): Type {
  @Controller()
  class Orders {
    constructor(private readonly locks: RedisLockService) {}

    @Get('service')
    @ofMethod
    async service(@Query('failure') failure: string): Promise<void> {
      await this.locks.withLock(KEY, { wait: 0 }, (lock) => this.#lose(lock, failure));
    }

    @Get('decorator')
    @WithLock(KEY, { wait: 0, onLost: 'reject' })
    async decorator(@Query('failure') failure: string, @CurrentLock() lock?: Lock): Promise<void> {
      await this.#lose(lock as Lock, failure);
    }

    @Get('guarded')
    @UseGuards(LockingGuard)
    guarded(): void {}

    async #lose({ key, signal }: Lock, failure: string): Promise<void> {
      await this.locks.forceRelease(key);
      throw LOSSES[failure]?.(await rejection(pause(60_000, undefined, { signal })));
    }
  }
  return Orders;
}

/** Two controllers that inherit the same methods. Only one of them has the filter. */
function heirs(filter: Type<ExceptionFilter>): readonly Type[] {
  const Orders = ordersWith();

  @Controller()
  @UseFilters(filter)
  class Filtered extends Orders {}

  @Controller('others')
  class Others extends Orders {}

  return [Filtered, Others];
}

const appFilter = (useClass: Type): ClassProvider => ({ provide: APP_FILTER, useClass });

/** Nest asks filters in an order that depends on where they are registered. */
const PLACES: readonly [string, paths: readonly string[], (filter: Type<ExceptionFilter>) => HttpAppOptions][] = [
  ['of a controller', ['service', 'decorator'], (filter) => ({ controllers: [...heirs(filter)] })],
  ['of a method', ['service'], (filter) => ({ controllers: [ordersWith(UseFilters(filter))] })],
  ['in the root module', ['service', 'decorator', 'guarded'], (filter) => ({ providers: [appFilter(filter)] })],
  [
    'in a module after ours',
    ['service', 'decorator', 'guarded'],
    (filter) => ({ imports: [{ module: class OwnModule {}, providers: [appFilter(filter)] }] }),
  ],
  [
    'of useGlobalFilters()',
    ['service', 'decorator', 'guarded'],
    (filter) => ({ configure: (app) => void app.useGlobalFilters(new filter()) }),
  ],
];

/** The response that a client gets for each filter and failure. */
const CAUGHT: readonly [Type<ExceptionFilter>, failure: string, answer: object][] = [
  [BusyFilter, 'taken', { by: 'BusyFilter', code: 'LOCK_NOT_ACQUIRED', waitedMs: expect.any(Number) }],
  [HttpFilter, 'taken', { by: 'HttpFilter', code: 'LOCK_NOT_ACQUIRED', status: 409 }],
  [CatchAllFilter, 'payment', { by: 'CatchAllFilter', name: 'HttpException', status: 424 }],
  [PaymentFilter, 'payment', { by: 'PaymentFilter', name: 'PaymentError' }],
  [PaymentFilter, 'itself', { http: 424, code: 'LOCK_LOST' }],
];

/** `test/docs/error-responses.long.spec.ts` has the responses for each error and transport. */
describe.each(PLATFORMS)('an error because a lock is taken or lost, on $platform', ({ adapter }) => {
  let http: HttpApp;

  const start = async (options: HttpAppOptions = {}): Promise<void> => {
    http = await startHttpApp({ adapter, controllers: [ordersWith()], ...options });
  };

  const ask = async (path: string, failure = 'taken'): Promise<object> => {
    const release = failure === 'taken' ? await http.takeAsStranger(KEY) : undefined;
    const response = await fetch(`${http.url}/${path}?failure=${failure}`);
    await release?.();
    return { http: response.status, ...withoutLeak((await response.json()) as object) };
  };

  it('gets the same response from the service as from the decorator, unless the app sends its own', async () => {
    await start();
    expect(await ask('service')).toMatchObject({ http: 409, code: 'LOCK_NOT_ACQUIRED' });
    expect(await ask('service')).toEqual(await ask('decorator'));
    const paths = ['service', 'decorator'];
    for (const path of paths)
      for (const failure of ['itself', 'payment'])
        expect(await ask(path, failure)).toMatchObject({ http: 424, code: 'LOCK_LOST' });
    expect(http.log.at('error')).toEqual([]);
    for (const path of paths)
      for (const failure of ['http-exception', 'http-error'])
        expect(await ask(path, failure)).toMatchObject({ http: 402, message: 'not paid' });
  });

  it.each(PLACES)(
    'goes to a filter %s first, as an HTTP exception unless it is for the error itself',
    async (...row) => {
      const [, paths, withFilter] = row;
      for (const [filter, failure, answer] of CAUGHT) {
        await start(withFilter(filter));
        for (const path of paths)
          if (failure === 'taken' || path !== 'guarded') expect(await ask(path, failure)).toMatchObject(answer);
        await http.close();
      }
    },
  );

  it('is an instance of HttpException and of its own class for filters, and its JSON has no key', async () => {
    await start({ controllers: [ordersWith(UseFilters(HttpFilter))] });
    await ask('service');
    const classes = [HttpException, LockNotAcquiredError, LockLostError];
    expect(classes.map((each) => caught instanceof each)).toEqual([true, true, false]);
    expect([caught.key, caught.cause instanceof LockNotAcquiredError]).toEqual([KEY, true]);
    withoutLeak(JSON.stringify(caught), KEY);
  });

  it('gets its response even if only one of several lock modules has the filter', async () => {
    await start({
      imports: [RedisLockModule.forRoot({ name: 'a', connection: 'memory:', exceptionFilter: false })],
      controllers: [ordersWith(UseFilters(HttpFilter))],
    });
    expect([await ask('guarded'), await ask('service')]).toMatchObject([{ http: 409 }, { by: 'HttpFilter' }]);
  });

  it('is left to Nest with `exceptionFilter: false`, unless the decorator throws it', async () => {
    const controllers = [ordersWith(UseFilters(HttpFilter))];
    // An earlier app in this process uses the same controller, with the module's filter enabled.
    await start({ controllers });
    await http.close();
    await start({ controllers, lock: { exceptionFilter: false } });
    expect(await ask('service')).toMatchObject({ http: 500, message: 'Internal server error' });
    expect(await ask('decorator')).toMatchObject({ http: 409 });
  });
});
