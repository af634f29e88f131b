// A microservice on Nest's TCP transport, and its client.
import type { Server, Socket } from 'node:net';
import type { INestApplication } from '@nestjs/common';
import { ClientProxyFactory, MessagePattern, Transport, type ClientProxy } from '@nestjs/microservices';
import { RedisLockService } from 'nestjs-redis-lock';
import { lastValueFrom } from 'rxjs';
import { afterScene, createApp, defineWorker, settle, type AppInit } from './scenes.js';

const HOST = '127.0.0.1';

/** An app that serves both HTTP and messages. */
export class HybridApp {
  readonly locks: RedisLockService;

  private constructor(
    readonly app: INestApplication,
    private readonly client: ClientProxy,
  ) {
    this.locks = app.get(RedisLockService);
  }

  static async start({ controllers = [], ...init }: AppInit): Promise<HybridApp> {
    const ping = defineWorker([MessagePattern('ping')], () => 'pong');
    const app = await createApp({ ...init, controllers: [...controllers, ping] });
    const server = { transport: Transport.TCP, options: { host: HOST, port: 0 } };
    const microservice = app.connectMicroservice(server, { inheritAppConfig: true });
    await app.startAllMicroservices();
    await app.listen(0, HOST);

    const { port } = microservice.unwrap<Server>().address() as { port: number };
    const client = ClientProxyFactory.create({ transport: Transport.TCP, options: { host: HOST, port } });
    afterScene(() => client.close());
    await client.connect();
    client.unwrap<Socket>().setNoDelay();
    return new HybridApp(app, client);
  }

  emit(pattern: string, data: unknown = 7): void {
    this.client.emit(pattern, data);
  }

  /** Returns the response, or describes the error. */
  send(pattern: string, data: unknown = 7): Promise<unknown> {
    const response = lastValueFrom(this.client.send<unknown>(pattern, data), { defaultValue: 'no value' });
    return response.catch((error: any) => `the error ${error.code ?? error.message}`);
  }

  /** The server gets the messages of `sendAll` in one read, as it does when it is busy. */
  async together(sendAll: () => void): Promise<void> {
    const socket = this.client.unwrap<Socket>();
    socket.cork();
    sendAll();
    await settle();
    socket.uncork();
  }

  /** Resolves when the handlers of all earlier messages have done what they can do without waiting. */
  async settle(): Promise<void> {
    await this.send('ping');
    await settle();
  }
}
