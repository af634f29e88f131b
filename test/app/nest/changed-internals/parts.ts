// The parts from which program.ts makes an app. Each loads its own packages, and calls `Work` under the key `order:7`.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo, Server as NetServer } from 'node:net';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { Body, Controller, Inject, Injectable, Module, Optional, Param, Post, Scope, UseGuards } from '@nestjs/common';
import type { INestApplication, INestMicroservice, ModuleMetadata, Type } from '@nestjs/common';
import { defer, lastValueFrom, Observable } from 'rxjs';
import { OnOneReplica, RedisLockService, WithLock } from '../../../../lib/index.js';
import { DISTANT_PATTERN } from '../../../support/distant-tick.js';

export interface Tally {
  /** `calls` counts the requests for the work, and `runs` counts how often the work has finished. */
  calls: number;
  runs: number;
  running: number;
  /** The runs that began during another one. */
  overlaps: number;
  /** The runs that did not hold `order:7`. */
  unlocked: number;
  jobRuns: number;
}

export const TALLY = Symbol('tally');

@Injectable()
export class Work {
  constructor(
    @Inject(TALLY) readonly tally: Tally,
    @Optional() private readonly locks?: RedisLockService,
  ) {}

  async run(): Promise<string> {
    const { tally } = this;
    if (tally.running > 0) tally.overlaps += 1;
    if (this.locks?.current()?.key !== 'order:7') tally.unlocked += 1;

    tally.running += 1;
    // This gives the other callers a chance to overlap. A slow machine cannot fail the test.
    await sleep(10);
    tally.running -= 1;
    tally.runs += 1;
    return 'done';
  }
}

@Injectable()
class Worker {
  @Inject(Work) protected readonly work!: Work;
}

export interface Part extends Pick<ModuleMetadata, 'imports' | 'controllers' | 'providers'> {
  beforeStart?(app: INestApplication): unknown;
  /** Each caller asks for one run of the work. */
  readonly callers?: readonly ((app: INestApplication) => unknown)[];
}

/** Without `hasLocks`, a part is the same, but does not use this package. */
type CreatePart = (hasLocks: boolean) => Part | Promise<Part>;

const NOTHING: MethodDecorator = () => undefined;
const HOUR_MS = 3_600_000;

const locked = (hasLocks: boolean, key: string): MethodDecorator =>
  hasLocks ? (WithLock(key, { wait: '1m' }) as MethodDecorator) : NOTHING;

async function post(app: INestApplication, path: string, body: object): Promise<Response> {
  const headers = { 'content-type': 'application/json' };
  return fetch(`${await app.getUrl()}/${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
}

const standIns = () => import(process.env.STAND_INS ?? '') as Promise<typeof import('./stand-ins.mjs')>;

const http: CreatePart = (hasLocks) => {
  @Controller()
  class Orders extends Worker {
    @Post('orders/:id')
    @locked(hasLocks, 'order:{params.id}')
    byRoute(@Param('id') _id: string): Promise<string> {
      return this.work.run();
    }

    @Post('orders')
    @locked(hasLocks, 'order:{0.id}')
    byBody(@Body() _order: object): Promise<string> {
      return this.work.run();
    }
  }

  @Injectable()
  class Payments {
    constructor(private readonly work: Work) {}

    @locked(hasLocks, 'order:{0}')
    async pay(_id: number): Promise<string> {
      return this.work.run();
    }
  }

  const callers: Part['callers'] = [
    (app) => post(app, 'orders/7', {}),
    (app) => app.get(Payments).pay(7),
    async (app) => {
      await post(app, 'orders', { id: 7 });
      // A list as `id` would produce another key, so the handler must not run for it.
      if (hasLocks) await post(app, 'orders', { id: [7, 7] });
    },
  ];
  return { controllers: [Orders], providers: [Payments], callers };
};

const messages: CreatePart = async (hasLocks) => {
  const { ClientProxyFactory, EventPattern, MessagePattern, Payload, Transport } =
    await import('@nestjs/microservices');

  @Controller()
  class Messages extends Worker {
    @MessagePattern('request')
    @UseGuards({ canActivate: () => true })
    @locked(hasLocks, 'order:{data.id}')
    request(@Payload() _order: object): Promise<string> {
      return this.work.run();
    }

    @EventPattern('event')
    @locked(hasLocks, 'order:{0.id}')
    event(@Payload() _order: object): Promise<string> {
      return this.work.run();
    }
  }

  @Controller({ scope: Scope.REQUEST })
  class Scoped extends Worker {
    @MessagePattern('scoped')
    @locked(hasLocks, 'order:{data.id}')
    request(): Promise<string> {
      return this.work.run();
    }
  }

  const send = (method: 'send' | 'emit', pattern: string) => (app: INestApplication) => {
    const { port } = (app.getMicroservices()[0] as INestMicroservice).unwrap<NetServer>().address() as AddressInfo;
    const client = ClientProxyFactory.create({ transport: Transport.TCP, options: { host: '127.0.0.1', port } });
    return lastValueFrom(client[method](pattern, { id: 7 }), { defaultValue: undefined });
  };
  return {
    controllers: [Messages, Scoped],
    beforeStart(app) {
      const options = { transport: Transport.TCP, options: { host: '127.0.0.1', port: 0 } };
      app.connectMicroservice(options, { inheritAppConfig: true });
    },
    callers: [send('send', 'request'), send('send', 'scoped'), send('emit', 'event')],
  };
};

const kafka: CreatePart = async (hasLocks) => {
  const { EventPattern, KafkaContext, Server } = await import('@nestjs/microservices');
  const { consumer, producer, eachMessagePayload } = (await standIns()).kafka;

  @Controller()
  class Topics extends Worker {
    @EventPattern('sold')
    @locked(hasLocks, 'order:{data.id}')
    sold(_order: object): Promise<string> {
      return this.work.run();
    }
  }

  class Consumer extends Server {
    listen = (onListening: () => void): void => onListening();
    close = (): void => undefined;
    on = (): void => undefined;
    unwrap = <T>(): T => this as unknown as T;

    consume(): Promise<unknown> {
      const { heartbeat } = eachMessagePayload as { heartbeat?: unknown };
      const context = new KafkaContext([{}, 0, 'sold', consumer, heartbeat, producer] as never);
      return this.handleEvent('sold', { pattern: 'sold', data: { id: 7 } }, context);
    }
  }

  const consumers = new Map<INestApplication, Consumer>();
  return {
    controllers: [Topics],
    beforeStart(app) {
      consumers.set(app, new Consumer());
      app.connectMicroservice({ strategy: consumers.get(app) });
    },
    callers: [(app) => consumers.get(app)?.consume()],
  };
};

const sockets: CreatePart = async (hasLocks) => {
  const { MessageBody, SubscribeMessage, WebSocketGateway } = await import('@nestjs/websockets');
  const { WsAdapter } = await import('@nestjs/platform-ws');
  const { WebSocket } = await import('ws');

  @WebSocketGateway()
  class Gateway extends Worker {
    @SubscribeMessage('pay')
    @locked(hasLocks, 'order:{data.id}')
    pay(@MessageBody() _order: object): Promise<string> {
      return this.work.run();
    }

    @SubscribeMessage('refund')
    @locked(hasLocks, 'order:{0.id}')
    refund(@MessageBody() _order: object): Promise<string> {
      return this.work.run();
    }
  }

  const send =
    (event: string) =>
    async (app: INestApplication): Promise<void> => {
      const socket = new WebSocket((await app.getUrl()).replace('http', 'ws'));
      await once(socket, 'open');
      socket.send(JSON.stringify({ event, data: { id: 7 } }));
    };
  return {
    providers: [Gateway],
    beforeStart: (app) => app.useWebSocketAdapter(new WsAdapter(app)),
    callers: [send('pay'), send('refund')],
  };
};

const graphql: CreatePart = async (hasLocks) => {
  const { Args, GraphQLModule, Query, ResolveField, ResolveReference, Resolver } = await import('@nestjs/graphql');
  const { ApolloDriver } = await import('@nestjs/apollo');

  @Resolver('Order')
  class Orders extends Worker {
    @Query('pay')
    @locked(hasLocks, 'order:{args.id}')
    pay(@Args('id') _id: number): Promise<string> {
      return this.work.run();
    }

    @Query('refund')
    @locked(hasLocks, 'order:{0}')
    refund(@Args('id') _id: number): Promise<string> {
      return this.work.run();
    }

    @Query('order')
    order(): object {
      return { id: 7 };
    }

    @ResolveField('receipt')
    @locked(hasLocks, 'order:{0.id}')
    async receipt(_order: object): Promise<string> {
      return this.work.run();
    }
  }

  // Only a subgraph would call this.
  @Resolver('Order')
  class References {
    @ResolveReference()
    resolveReference(): void {}
  }

  const typeDefs =
    'type Order { receipt: String } type Query { pay(id: Int): String, refund(id: Int): String, order: Order }';
  return {
    imports: [GraphQLModule.forRoot({ driver: ApolloDriver, typeDefs })],
    providers: [Orders, References],
    callers: ['{ pay(id: 7) }', '{ refund(id: 7) }', '{ order { receipt } }'].map(
      (query) => (app) => post(app, 'graphql', { query }),
    ),
  };
};

/** With `hasJobs`, the methods are under `@OnOneReplica()`. The token `job` is a call that counts as a tick. */
async function scheduled(hasJobs: boolean): Promise<Part> {
  const { Cron, Interval, ScheduleModule, Timeout } = await import('@nestjs/schedule');
  const job = (name: string): MethodDecorator => (hasJobs ? (OnOneReplica(name) as MethodDecorator) : NOTHING);

  class Jobs extends Worker {
    @Interval(HOUR_MS)
    @job('hourly')
    async hourly(): Promise<void> {
      this.work.tally.jobRuns += 1;
    }

    @Cron(DISTANT_PATTERN)
    @job('one')
    async one(): Promise<void> {}

    @Cron(DISTANT_PATTERN)
    @job('other')
    async other(): Promise<void> {}

    @Timeout(HOUR_MS)
    @job('once')
    async once(): Promise<void> {}
  }

  const tick = { provide: 'job', inject: [Jobs], useFactory: (jobs: Jobs) => () => jobs.hourly() };
  return { imports: [ScheduleModule.forRoot()], providers: [Jobs, tick] };
}

/** The class with the lock is only request-scoped through a dependency, which Nest resolves late. */
const scoped: CreatePart = (hasLocks) => {
  @Controller()
  class Baskets {
    constructor(
      private readonly work: Work,
      @Inject('user') readonly user: string,
    ) {}

    @Post('baskets')
    @locked(hasLocks, 'order:7')
    pay(): Promise<string> {
      return this.work.run();
    }
  }
  const providers = [
    { provide: 'users', useFactory: () => nextTurn([]) },
    { provide: 'user', scope: Scope.REQUEST, inject: ['users'], useFactory: () => 'ada' },
  ];
  return { controllers: [Baskets], providers, callers: [(app) => post(app, 'baskets', {})] };
};

const scopedWithoutLocks: CreatePart = () => ({
  providers: [{ provide: 'visitor', scope: Scope.REQUEST, useClass: class Visitor {} }],
});

const observables: CreatePart = (hasLocks) => {
  class Streams extends Worker {
    @locked(hasLocks, 'order:{0}')
    pay(_id: number): Observable<string> {
      return defer(() => this.work.run());
    }
  }
  return { providers: [Streams], callers: [(app) => lastValueFrom(app.get(Streams).pay(7))] };
};

const events: CreatePart = async (hasLocks) => {
  const { EventEmitter2, EventEmitterModule, OnEvent } = await import('@nestjs/event-emitter');

  class Listener extends Worker {
    @OnEvent('paid')
    @locked(hasLocks, 'order:{0}')
    async onPaid(_id: number): Promise<void> {
      await this.work.run();
    }
  }
  return {
    imports: [EventEmitterModule.forRoot()],
    providers: [Listener],
    callers: [(app) => app.get(EventEmitter2).emit('paid', 7)],
  };
};

const cqrs: CreatePart = async (hasLocks) => {
  const { CqrsModule, EventBus, EventsHandler } = await import('@nestjs/cqrs');

  class Paid {
    readonly id = 7;
  }

  @EventsHandler(Paid)
  class Handler extends Worker {
    @locked(hasLocks, 'order:{0.id}')
    async handle(_event: Paid): Promise<void> {
      await this.work.run();
    }
  }
  return {
    imports: [CqrsModule.forRoot()],
    providers: [Handler],
    callers: [(app): unknown => app.get(EventBus).publish(new Paid())],
  };
};

const bullmq: CreatePart = async (hasLocks) => {
  const { BullModule, getQueueToken, Processor, WorkerHost } = await import('@nestjs/bullmq');
  const { hostname: host, port } = new URL(process.env.TEST_REDIS_URL ?? '');
  const name = randomUUID();

  @Processor(name, { concurrency: 4 })
  class Payments extends WorkerHost {
    @Inject(Work) private readonly work!: Work;

    @locked(hasLocks, 'order:{0.data.id}')
    async process(_job: object): Promise<void> {
      await this.work.run();
    }
  }

  type Queue = { add(name: string, data: object): Promise<unknown> };
  return {
    imports: [BullModule.forRoot({ connection: { host, port: Number(port) } }), BullModule.registerQueue({ name })],
    providers: [Payments],
    callers: [(app) => app.get<Queue>(getQueueToken(name)).add('pay', { id: 7 })],
  };
};

const otherLibraries: CreatePart = async () => {
  const { BullMetadataAccessor, EntityManager, TransactionHost } = await standIns();

  @Module({ providers: [BullMetadataAccessor] })
  class BullModule {}

  return { imports: [BullModule], providers: [EntityManager, TransactionHost] as Type[] };
};

export const PARTS = {
  http,
  messages,
  kafka,
  sockets,
  graphql,
  scheduler: () => scheduled(false),
  jobs: scheduled,
  scoped,
  scopedWithoutLocks,
  observables,
  events,
  cqrs,
  bullmq,
  otherLibraries,
} satisfies Record<string, CreatePart>;

export type PartName = keyof typeof PARTS;
