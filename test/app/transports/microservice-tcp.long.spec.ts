import { beforeAll, describe, expect, it } from '@jest/globals';
import { Catch, Controller, type ExceptionFilter, type INestApplication, type Type } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import {
  ClientProxyFactory,
  Ctx,
  EventPattern,
  MessagePattern,
  RpcException,
  Transport,
  type ClientProxy,
  type TcpContext,
} from '@nestjs/microservices';
import { LockNotAcquiredError, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { lastValueFrom, throwError, type Observable } from 'rxjs';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { Checkpoint } from '../../support/checkpoint.js';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { startHttpApp, type HttpApp } from '../../support/http-app.js';
import { withoutLeak } from '../../support/leaks.js';
import { untilWaiting } from '../../support/until-waiting.js';
import { rejection, watch } from '../../support/watch.js';

const stage = { work: new Checkpoint() };

@Controller()
class OrderController {
  constructor(private readonly locks: RedisLockService) {}

  @MessagePattern('message')
  @WithLock('order')
  async message(@Ctx() context: TcpContext): Promise<number> {
    return context.getSocketRef().netSocket.listenerCount('close');
  }

  @EventPattern('event')
  @WithLock('order')
  async event(_data: object): Promise<void> {
    await stage.work.pass();
  }

  @EventPattern('refused-event')
  @WithLock('order', { wait: 0 })
  async refusedEvent(_data: object): Promise<void> {}

  @EventPattern('event-with-service')
  async eventWithService(_data: object): Promise<void> {
    await this.service();
  }

  @MessagePattern('service')
  async service(): Promise<string> {
    return this.locks.withLock('order', { wait: 0 }, () => 'ran');
  }
}

interface Microservice extends HttpApp {
  readonly client: ClientProxy;
}

async function start(inheritAppConfig: boolean, filters: readonly Type[] = []): Promise<Microservice> {
  const providers = filters.map((useClass) => ({ provide: APP_FILTER, useClass }));
  const tcp = { transport: Transport.TCP, options: { host: '127.0.0.1', port: await freePort() } } as const;
  const configure = (app: INestApplication): void => void app.connectMicroservice(tcp, { inheritAppConfig });
  const http = await startHttpApp({ providers, controllers: [OrderController], configure });
  await http.app.startAllMicroservices();
  const client = ClientProxyFactory.create(tcp);
  cleanUp(() => client.close());
  return { ...http, client };
}

describe('@WithLock() on a microservice by TCP', () => {
  let service: Microservice;

  beforeAll(async () => {
    service = await start(true);
  });

  it.each([
    ['refused-event', 'refusedEvent'],
    ['event-with-service', 'eventWithService'],
  ])('logs the handler and key of an event that did not get its lock (%s)', async (pattern, method) => {
    const lock = await service.locks.acquire('order');
    const before = service.log.at('error').length;
    service.client.emit(pattern, {});
    await eventually(() => service.log.at('error').length > before);
    expect(service.log.at('error').slice(before)).toEqual([
      expect.stringMatching(new RegExp(`OrderController\\.${method}.*"order" is already held`, 'u')),
    ]);
    await lock.release();
  });

  it('adds one listener to a connection, however many of its messages wait', async () => {
    const lock = await service.locks.acquire('order');
    const answers = Array.from({ length: 30 }, () => lastValueFrom(service.client.send<number>('message', {})));
    await untilWaiting(service.locks, 'order', 30);
    await lock.release();
    // Each response is a listener count. It is more than one, because Node and Nest add listeners too.
    expect(Math.max(...(await Promise.all(answers)))).toBeLessThan(10);
  });

  it('keeps an event in the queue when its client disconnects', async () => {
    const lock = await service.locks.acquire('order');
    watch(lastValueFrom(service.client.send('message', {})));
    service.client.emit('event', {});
    await untilWaiting(service.locks, 'order', 2);
    await service.client.close();
    await untilWaiting(service.locks, 'order');
    await lock.release();
    await stage.work.arrived();
    stage.work.open();
  });
});

class OwnFilter implements ExceptionFilter {
  catch(): Observable<never> {
    return throwError(() => ({ by: this.constructor.name }));
  }
}

@Catch(LockNotAcquiredError)
class BusyFilter extends OwnFilter {}

@Catch(RpcException)
class RpcFilter extends OwnFilter {}

describe('the filter of the module in a microservice that is connected to an app', () => {
  let service: Microservice;

  async function errorWith(inheritAppConfig: boolean, filters: readonly Type[] = []): Promise<unknown> {
    service = await start(inheritAppConfig, filters);
    const lock = await service.locks.acquire('order');
    const error: unknown = withoutLeak(await rejection(lastValueFrom(service.client.send('service', {}))), 'order');
    await lock.release();
    return error;
  }

  it('only works with `inheritAppConfig`. Without it, Nest hides the error from the client', async () => {
    expect(await errorWith(false)).toEqual({ status: 'error', message: 'Internal server error' });
  });

  it.each([BusyFilter, RpcFilter])('is used after the filters of the app (case %#)', async (filter) => {
    expect(await errorWith(true, [filter])).toEqual({ by: filter.name });
  });
});
