// The order of calls in an app with gateways and no microservice. One read from a WebSocket may bring several messages.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { Inject, Scope, UseGuards, UseInterceptors, type WebSocketAdapter } from '@nestjs/common';
import { MessageBody, SubscribeMessage, WebSocketGateway } from '@nestjs/websockets';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { Checkpoint } from '../../../support/checkpoint.js';
import { cleanUp } from '../../../support/clean-up.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp } from '../../../support/http-app.js';
import { SOCKET_PLATFORMS } from '../../../support/transport-sockets.js';
import { classWith, LOCKED_KINDS, NEIGHBOUR_KINDS, Orders, type Handler } from './handlers.js';

const VARIANTS: readonly Omit<Handler, 'kind'>[] = [
  ...NEIGHBOUR_KINDS.map((neighbour) => ({ neighbour })),
  { isRequestScoped: true },
];
/** Each kind of handler in each variant. A message is named after the position of its handler. */
const HANDLERS = LOCKED_KINDS.flatMap((kind) => VARIANTS.map((variant) => ({ kind, ...variant })));

it.each(SOCKET_PLATFORMS)(
  'on platform %#, calls with one key begin in the order of their messages',
  async ({ adapter, connect }) => {
    const gateways = HANDLERS.map((handler, index) => classWith(handler, SubscribeMessage(`${index}`), MessageBody()));
    for (const gateway of gateways) WebSocketGateway()(gateway);
    const { app, url } = await startHttpApp({
      providers: [Orders, ...gateways],
      configure: (created) => void created.useWebSocketAdapter(adapter(created)),
    });
    const client = await connect(url);
    cleanUp(() => client.close());

    const names = Object.keys(HANDLERS);
    const events = [...names, ...names.toReversed()];
    for (const [id, event] of events.entries()) client.send(event, { key: 'a', id });

    const { begun } = app.get(Orders);
    await eventually(() => begun.length === events.length);
    expect(begun.map(({ id }) => id)).toEqual([...events.keys()]);
  },
);

it.each(SOCKET_PLATFORMS)(
  'on platform %#, messages whose guards wait for one login keep their order',
  async ({ adapter, connect }) => {
    const login = new Checkpoint();
    const gateways = HANDLERS.filter(({ neighbour }) => neighbour !== 'guard').map((handler, index) =>
      classWith(handler, SubscribeMessage(`${index}`), MessageBody()),
    );
    const guard = UseGuards({ canActivate: () => login.pass().then(() => true) });
    for (const gateway of gateways) for (const decorate of [WebSocketGateway(), guard]) decorate(gateway);
    const { app, url } = await startHttpApp({
      providers: [Orders, ...gateways],
      configure: (created) => void created.useWebSocketAdapter(adapter(created)),
    });
    const client = await connect(url);
    cleanUp(() => client.close());

    for (const id of gateways.keys()) {
      client.send(`${id}`, { key: 'a', id });
      await login.arrived(id + 1);
    }
    login.open();

    const { begun } = app.get(Orders);
    await eventually(() => begun.length === gateways.length);
    expect(begun.map(({ id }) => id)).toEqual([...gateways.keys()]);
  },
);

it.each(SOCKET_PLATFORMS)(
  'on platform %#, messages to a gateway with an interceptor keep their order while it is being created',
  async ({ adapter, connect }) => {
    const login = new Checkpoint();
    const begun: number[] = [];

    @WebSocketGateway()
    @UseInterceptors({ intercept: (_, next) => next.handle() })
    class Carts {
      constructor(
        @Inject('user') readonly user: unknown,
        private readonly locks: RedisLockService,
      ) {}

      @SubscribeMessage('add')
      @WithLock('cart:{0.cart}')
      async add(@MessageBody() { id }: { cart: number; id: number }): Promise<void> {
        begun.push(id);
      }

      @SubscribeMessage('checkout')
      async checkout(@MessageBody() { cart, id }: { cart: number; id: number }): Promise<void> {
        // Without any I/O, this handler reaches its lock later than the other one.
        for (let step = 0; step < 50; step += 1) await Promise.resolve();
        return this.locks.withLock(`cart:${cart}`, () => void begun.push(id));
      }
    }
    let arrived = 0;
    const { url } = await startHttpApp({
      providers: [Carts, { provide: 'user', scope: Scope.REQUEST, useFactory: () => login.pass() }],
      configure(created) {
        const sockets = adapter(created);
        const bind = sockets.bindMessageHandlers.bind(sockets);
        sockets.bindMessageHandlers = (client, handlers, transform) =>
          bind(client, handlers, (result) => {
            arrived += 1;
            return transform(result);
          });
        created.useWebSocketAdapter(sockets);
      },
    });
    const client = await connect(url);
    cleanUp(() => client.close());

    for (const [id, event] of ['add', 'checkout', 'add', 'checkout'].entries()) client.send(event, { cart: 7, id });
    await eventually(() => arrived === 4);
    login.open();

    await eventually(() => begun.length === 4);
    expect(begun).toEqual([0, 1, 2, 3]);
  },
);

it.each(SOCKET_PLATFORMS)(
  'on platform %#, a handler without a lock runs although its client has left during a guard',
  async ({ adapter, connect }) => {
    const guard = new Checkpoint();
    const steps: string[] = [];

    @WebSocketGateway()
    class Chat {
      @SubscribeMessage('say')
      @UseGuards({ canActivate: () => guard.pass().then(() => true) })
      say(): void {
        steps.push('said');
      }

      handleDisconnect(): void {
        steps.push('left');
      }
    }
    const { url } = await startHttpApp({
      providers: [Chat],
      configure: (created) => void created.useWebSocketAdapter(adapter(created)),
    });
    const client = await connect(url);
    client.send('say', {});
    client.send('say', {});
    await guard.arrived(2);
    client.close();
    await eventually(() => steps.length > 0);

    guard.open();
    await eventually(() => steps.length === 3);
    expect(steps).toEqual(['left', 'said', 'said']);
  },
);

// If the handler began one microtask later, a later message could overtake it.
it('a handler without a lock begins and responds equally early, alone or behind another message', async () => {
  let jobs = 0;
  const steps: string[] = [];
  const note = (step: unknown): void => void steps.push(`${String(step)} after ${jobs} microtasks`);

  @WebSocketGateway()
  class Chat {
    @SubscribeMessage('other')
    other(): void {}

    @SubscribeMessage('count')
    @UseGuards({ canActivate: () => true })
    async count(): Promise<string> {
      note('start');
      return 'response';
    }
  }

  // The adapter lets the test decide which messages arrive together.
  const handlers = new Map<string, (data: unknown) => unknown>();
  const adapter: WebSocketAdapter & { dispose(): void } = {
    create: () => ({}),
    bindClientConnect: (_server, connect) => void setImmediate(() => connect({})),
    bindMessageHandlers(_client, given, transform) {
      for (const { message, callback } of given) {
        handlers.set(message, (data) => transform(callback(data)).subscribe((response) => response && note(response)));
      }
    },
    close: () => undefined,
    dispose: () => undefined,
  };
  await startHttpApp({ providers: [Chat], configure: (created) => void created.useWebSocketAdapter(adapter) });
  await eventually(() => handlers.size > 0);

  for (const events of [['count'], ['other', 'count']]) {
    await nextTurn();
    for (const event of events) handlers.get(event)!({});
    for (jobs = 0; jobs < 100; jobs += 1) await Promise.resolve();
  }
  expect(steps).toHaveLength(4);
  expect(steps.slice(2)).toEqual(steps.slice(0, 2));
});
