import { beforeAll, expect, it } from '@jest/globals';
import { Controller, type INestApplication } from '@nestjs/common';
import { GrpcMethod, GrpcStreamCall, Transport } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { of, type Observable } from 'rxjs';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { cleanUp } from '../../support/clean-up.js';
import { grpcClient, PROTO, type GrpcClient } from '../../support/grpc-client.js';
import { startHttpApp, type HttpApp } from '../../support/http-app.js';
import { withoutLeak } from '../../support/leaks.js';
import { rejection } from '../../support/watch.js';

interface Receipt {
  readonly key: string;
}

@Controller()
class OrderController {
  @GrpcMethod('Orders', 'Stream')
  @WithLock('order:{data.id}', { wait: 0 })
  stream(): Observable<Receipt> {
    return of({ key: 'first' }, { key: 'second' });
  }

  @GrpcStreamCall('Orders', 'Call')
  @WithLock('order:secret', { wait: 0 })
  async call(call: { end(): void }): Promise<void> {
    call.end();
  }
}

let http: HttpApp;
let client: GrpcClient;

beforeAll(async () => {
  const url = `127.0.0.1:${await freePort()}`;
  const grpc = { transport: Transport.GRPC, options: { ...PROTO, url } };
  const configure = (app: INestApplication): void => void app.connectMicroservice(grpc, { inheritAppConfig: true });
  http = await startHttpApp({ controllers: [OrderController], configure });
  await http.app.startAllMicroservices();
  client = grpcClient(url);
  cleanUp(() => client.close());
});

/** `locked-handlers.long.spec.ts` has the call with one response. */
it.each([
  { method: 'Stream', free: [{ key: 'first' }, { key: 'second' }] },
  { method: 'Call', free: [] },
])('a gRPC client gets the code of a taken lock, but no key ($method)', async ({ method, free }) => {
  const call = (): Promise<unknown> => client.stream(method, 'secret').response;
  const lock = await http.locks.acquire('order:secret');
  const error = withoutLeak(await rejection(call()), 'order:');
  await lock.release();
  expect(error).toMatchObject({
    status: 10,
    message: expect.any(String),
    metadata: { 'lock-code': 'LOCK_NOT_ACQUIRED' },
  });
  expect(http.log.at('error')).toEqual([]);
  expect(await call()).toEqual(free);
});
