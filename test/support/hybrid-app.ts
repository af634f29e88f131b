import { Controller, Get, Param, type DynamicModule, type INestApplication } from '@nestjs/common';
import { NestFactory, type AbstractHttpAdapter } from '@nestjs/core';
import { ApolloDriver, type ApolloDriverConfig } from '@nestjs/apollo';
import { Args, GraphQLModule, Query, Resolver } from '@nestjs/graphql';
import { MercuriusDriver, type MercuriusDriverConfig } from '@nestjs/mercurius';
import { ClientProxyFactory, GrpcMethod, MessagePattern, Transport } from '@nestjs/microservices';
import { ExpressAdapter } from '@nestjs/platform-express';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { SubscribeMessage, WebSocketGateway } from '@nestjs/websockets';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { lastValueFrom } from 'rxjs';
import { freePort } from '../../tools/redis-server/free-port.js';
import { cleanUp } from './clean-up.js';
import { eventually } from './eventually.js';
import { grpcClient, PROTO } from './grpc-client.js';
import { RecordingLogger } from './recording-logger.js';
import { closeLater, RootModule } from './root-module.js';
import { SOCKET_PLATFORMS } from './transport-sockets.js';
import { uniqueKey } from './unique-key.js';

/** One request to the app, made by a new client. */
export interface ClientCall {
  /** The response that the client receives. Rejects if the client library turns an error response into an exception. */
  readonly response: Promise<unknown>;
  /** Disconnects the client. */
  leave(): unknown;
}

type Call = (text: string) => ClientCall;

/** An app with the same handler for each transport. */
export interface HybridApp {
  readonly app: INestApplication;
  readonly locks: RedisLockService;
  readonly log: RecordingLogger;
  readonly call: Readonly<Record<'http' | 'graphql' | 'grpc' | 'microservice' | 'socket', Call>>;
}

export interface HybridOptions {
  readonly platform: keyof typeof PLATFORMS;
  readonly driver: keyof typeof DRIVERS;
  /** The body of every handler. Receives the text that the client sent. */
  readonly run: (text: string) => Promise<string>;
  /** Applied to each handler, above all other decorators unless `place` says otherwise. */
  readonly decorator?: MethodDecorator;
  readonly place?: 'above' | 'below';
  /** Default: the Redis that all tests share. */
  readonly connection?: string;
}

/** Each platform is tested with one kind of WebSocket. */
const PLATFORMS = {
  Express: { adapter: (): AbstractHttpAdapter => new ExpressAdapter(), sockets: SOCKET_PLATFORMS[0]! },
  Fastify: { adapter: (): AbstractHttpAdapter => new FastifyAdapter(), sockets: SOCKET_PLATFORMS[1]! },
};

const DRIVERS = {
  Apollo: () => [GraphQLModule.forRoot<ApolloDriverConfig>({ driver: ApolloDriver, autoSchemaFile: true })],
  Mercurius: () => [GraphQLModule.forRoot<MercuriusDriverConfig>({ driver: MercuriusDriver, autoSchemaFile: true })],
  none: () => [],
};

export async function startHybridApp(options: HybridOptions): Promise<HybridApp> {
  const { adapter, sockets } = PLATFORMS[options.platform];
  const locks = RedisLockModule.forRoot({
    connection: options.connection ?? process.env.TEST_REDIS_URL ?? '',
    keyPrefix: `${uniqueKey('app')}:`,
  });
  const imports = [locks, ...DRIVERS[options.driver](), handlersOf(options)];
  const log = new RecordingLogger();
  const root = { module: RootModule, imports };
  const app = await NestFactory.create(root, adapter(), { logger: log, abortOnError: false });
  const tcp = { transport: Transport.TCP, options: { host: '127.0.0.1', port: await freePort() } } as const;
  const grpc = `127.0.0.1:${await freePort()}`;
  app.connectMicroservice(tcp, { inheritAppConfig: true });
  app.connectMicroservice({ transport: Transport.GRPC, options: { ...PROTO, url: grpc } }, { inheritAppConfig: true });
  app.useWebSocketAdapter(sockets.adapter(app));
  await app.startAllMicroservices();
  await app.listen(0, '127.0.0.1');
  const url = await app.getUrl();
  const caller = grpcClient(grpc);
  closeLater(app, () => {
    app.getHttpServer().closeAllConnections();
    return app.close();
  });
  cleanUp(() => caller.close());
  return {
    app,
    locks: app.get(RedisLockService),
    log,
    call: {
      http: (text) => request(`${url}/${text}`),
      graphql: (text) => {
        const { response, leave } = request(`${url}/graphql`, { query: `{ run(text: "${text}") }` });
        return { response: response.then(({ body: { errors, data } }) => (errors?.[0] ?? data) as unknown), leave };
      },
      grpc: (text) => {
        const { response, cancel } = caller.call('Pay', text);
        return { response, leave: cancel };
      },
      microservice: (text) => {
        const client = ClientProxyFactory.create(tcp);
        const response = lastValueFrom(client.send<unknown>('run', text)).finally(() => client.close());
        return { response, leave: () => client.close() };
      },
      socket: (text) => {
        const connected = sockets.connect(url);
        let hasLeft = false;
        const response = connected.then(async (client) => {
          client.send('run', text);
          await eventually(() => hasLeft || client.events.length > 0);
          client.close();
          return client.events[0];
        });
        return { response, leave: () => (hasLeft = true) };
      },
    },
  };
}

function request(url: string, sent?: object): ClientCall & { response: Promise<{ body: any }> } {
  const client = new AbortController();
  // Without `connection: close`, the app's shutdown would wait for this keep-alive connection.
  const headers = { connection: 'close', 'content-type': 'application/json' };
  const init = sent === undefined ? {} : { method: 'POST', body: JSON.stringify(sent) };
  const response = fetch(url, { ...init, headers, signal: client.signal }).then(async (received) => {
    const text = await received.text();
    const body: unknown = text.startsWith('{') ? JSON.parse(text) : text;
    return { status: received.status, 'Retry-After': received.headers.get('retry-after') ?? undefined, body };
  });
  return { response, leave: () => client.abort() };
}

const NOTHING: MethodDecorator = () => undefined;

function handlersOf({ run, decorator = NOTHING, place = 'above' }: HybridOptions): DynamicModule {
  const [above, below] = place === 'above' ? [decorator, NOTHING] : [NOTHING, decorator];

  @Controller()
  class Handlers {
    @above
    @Get(':text')
    @below
    async get(@Param('text') text: string): Promise<string> {
      return run(text);
    }

    @above
    @MessagePattern('run')
    @below
    async message(text: string): Promise<string> {
      return run(text);
    }

    @above
    @GrpcMethod('Orders', 'Pay')
    @below
    async pay({ id }: { id: string }): Promise<object> {
      return { key: await run(id) };
    }
  }

  @WebSocketGateway()
  class Gateway {
    @above
    @SubscribeMessage('run')
    @below
    async onEvent(_client: unknown, text: string): Promise<object> {
      return { event: 'done', data: await run(text) };
    }
  }

  @Resolver()
  class QueryResolver {
    @above
    @Query(() => String)
    @below
    async run(@Args('text') text: string): Promise<string> {
      return run(text);
    }
  }
  return { module: class HandlersModule {}, controllers: [Handlers], providers: [Gateway, QueryResolver] };
}
