// Checks that clients get the error code of a taken lock, even in a bundle or under Plug'n'Play.
import 'reflect-metadata';
import * as assert from 'node:assert';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { Script } from 'node:vm';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientProxyFactory, MessagePattern, Transport } from '@nestjs/microservices';
import { WsAdapter } from '@nestjs/platform-ws';
import { SubscribeMessage, WebSocketGateway } from '@nestjs/websockets';
import { RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { catchError, lastValueFrom, of } from 'rxjs';
import { WebSocket } from 'ws';

const host = '127.0.0.1';

class OperatorGuard {
  canActivate(): boolean {
    return true;
  }
}

@Controller()
@WebSocketGateway()
class Orders {
  constructor(private readonly locks: RedisLockService) {}

  @MessagePattern('decorator')
  @SubscribeMessage('decorator')
  @WithLock('order', { wait: 0 })
  async byDecorator(): Promise<void> {}

  @MessagePattern('service')
  @SubscribeMessage('service')
  async byService(): Promise<void> {
    await this.locks.withLock('order', { wait: 0 }, () => undefined);
  }
}

async function askSocket(url: string, event: string): Promise<unknown> {
  const socket = new WebSocket(url);
  await once(socket, 'open');
  socket.send(JSON.stringify({ event, data: {} }));
  const [answer] = await once(socket, 'message');
  socket.terminate();
  return (JSON.parse(String(answer)) as { data: unknown }).data;
}

/** Checks that the dashboard page contains its whole script, and that its Content-Security-Policy allows it. */
async function checkDashboard(url: string): Promise<void> {
  const response = await fetch(url);
  const page = await response.text();
  assert.match(page, /^<!doctype html>/u);

  const script = /<script type="module">(.*?)<\/script>/su.exec(page)?.[1] ?? '';
  assert.match(script, /Nothing is wrong/u);
  assert.doesNotThrow(() => new Script(script), 'the script is cut off, or still has types or imports');

  const hash = createHash('sha256').update(script).digest('base64');
  const policy = response.headers.get('content-security-policy') ?? '';
  assert.strictEqual(/script-src ([^;]*)/u.exec(policy)?.[1], `'sha256-${hash}'`);
}

/** Starts and checks an app. If `exceptionFilter` is false, `@WithLock()` itself converts lock errors for clients. */
async function serve(connection: string, exceptionFilter: boolean, handler: string): Promise<void> {
  const locks = RedisLockModule.forRoot({
    ...{ connection, keyPrefix: `transports-${process.pid}:`, exceptionFilter },
    // On a busy machine, it may take longer than the default to connect.
    defaults: { backendWait: 60_000 },
  });
  const dashboard = RedisLockDashboardModule.forRoot({ guards: [OperatorGuard] });
  class AppModule {}
  Module({ imports: [locks, dashboard], controllers: [Orders], providers: [Orders] })(AppModule);
  const app = await NestFactory.create(AppModule, { logger: ['error', 'warn'], abortOnError: false });
  app.useWebSocketAdapter(new WsAdapter(app));
  const tcp = app.connectMicroservice(
    { transport: Transport.TCP, options: { host, port: 0 } },
    { inheritAppConfig: true },
  );
  await app.startAllMicroservices();
  await app.listen(0, host);
  const url = await app.getUrl();
  const { port } = tcp.unwrap<{ address(): { port: number } }>().address();
  const client = ClientProxyFactory.create({ transport: Transport.TCP, options: { host, port } });

  await app.get(RedisLockService).withLock('order', async () => {
    const reply = client.send<unknown>(handler, {}).pipe(catchError((error: unknown) => of(error)));
    for (const answer of [await lastValueFrom(reply), await askSocket(url.replace('http', 'ws'), handler)])
      assert.strictEqual((answer as { code?: string }).code, 'LOCK_NOT_ACQUIRED', JSON.stringify(answer));
  });
  await checkDashboard(`${url}/locks`);
  await client.close();
  await app.close();
}

async function main(url = ''): Promise<void> {
  // If the process exits before the last step, it reports a failure.
  process.exitCode = 1;
  await serve(url, false, 'decorator');
  await serve(url, true, 'service');
  process.exitCode = 0;
}

void main(process.env.REDIS_URL);
