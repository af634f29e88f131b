// Runs the examples of docs/graphql-and-websockets.md, and compares the page's JSON with what real clients get.
import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import { ApolloDriver } from '@nestjs/apollo';
import type { Type } from '@nestjs/common';
import { GraphQLModule, Query, Resolver } from '@nestjs/graphql';
import { MercuriusDriver } from '@nestjs/mercurius';
import { ExpressAdapter } from '@nestjs/platform-express';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { MessageBody, SubscribeMessage, WebSocketGateway } from '@nestjs/websockets';
import { WithLock, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { io, type Socket } from 'socket.io-client';
import { Checkpoint } from '../support/checkpoint.js';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';
import { startHttpApp, type HttpApp } from '../support/http-app.js';
import { HANG_TIMEOUT_MS, WARM_UP } from '../support/timeouts.mjs';
import { SOCKET_PLATFORMS, type SocketPlatform } from '../support/transport-sockets.js';
import { untilWaiting } from '../support/until-waiting.js';
import { AuctionGateway, Auctions, type Bid } from './examples/auction.gateway.js';
import { CartResolver, Carts } from './examples/cart.resolver.js';
import { readExample } from './readme-code.js';

const WAITING: RedisLockModuleOptions = { defaults: { ...WARM_UP, wait: HANG_TIMEOUT_MS } };
const NOT_WAITING: RedisLockModuleOptions = { defaults: { ...WARM_UP, wait: 0 } };

/** The JSON below the page's comment `<!-- response of … -->`. */
function responseOf(server: string): any {
  const block = new RegExp(`<!-- response of ${server} -->\n\`\`\`json\n(.*?)\`\`\``, 'su');
  return JSON.parse(block.exec(readExample('docs/graphql-and-websockets.md'))?.[1] ?? '');
}

let work: Checkpoint;

beforeEach(() => {
  work = new Checkpoint();
});

/** A schema needs at least one query. */
@Resolver()
class PingResolver {
  @Query(() => Boolean)
  ping(): boolean {
    return true;
  }
}

describe.each([
  { server: 'Apollo', driver: ApolloDriver, adapter: () => new ExpressAdapter() },
  { server: 'Mercurius', driver: MercuriusDriver, adapter: () => new FastifyAdapter() },
])('the mutation on $server', ({ driver, adapter }) => {
  async function start(lock: RedisLockModuleOptions): Promise<HttpApp> {
    const items = new Map<string, string[]>();
    const carts: Carts = {
      // Without a lock, two calls for one user would lose an item.
      async add(userId, item) {
        const cart = [...(items.get(userId) ?? []), item];
        await work.pass();
        items.set(userId, cart);
        return cart;
      },
    };
    const imports = [GraphQLModule.forRoot({ driver, autoSchemaFile: true })];
    const providers = [CartResolver, PingResolver, { provide: Carts, useValue: carts }];
    const app = await startHttpApp({ adapter, lock, imports, providers });
    cleanUp(() => work.open());
    return app;
  }

  async function addToCart({ url }: HttpApp, user: string, item: string): Promise<{ status: number; body: unknown }> {
    const response = await fetch(`${url}/graphql`, {
      method: 'POST',
      headers: { authorization: user, 'content-type': 'application/json' },
      body: JSON.stringify({ query: `mutation { addToCart(item: "${item}") }` }),
    });
    return { status: response.status, body: await response.json() };
  }

  const cartWith = (...items: string[]) => ({ status: 200, body: { data: { addToCart: items } } });

  it("runs one user's calls in turn, while another user does not wait", async () => {
    const app = await start(WAITING);
    const first = addToCart(app, 'ann', 'tea');
    await work.arrived();

    const second = addToCart(app, 'ann', 'milk');
    await untilWaiting(app.locks, 'cart:ann');
    const other = addToCart(app, 'bob', 'rice');
    await work.arrived(2);
    work.open();

    expect(await Promise.all([first, second, other])).toEqual([
      cartWith('tea'),
      cartWith('tea', 'milk'),
      cartWith('rice'),
    ]);
  });

  it('responds as the page shows if the lock is held', async () => {
    const app = await start(NOT_WAITING);
    await app.takeAsStranger('cart:ann', Infinity);
    work.open();

    const body = responseOf('Apollo');
    if (driver === MercuriusDriver) body.errors[0].extensions.code = 'LOCK_NOT_ACQUIRED';

    expect(await addToCart(app, 'ann', 'tea')).toEqual({ status: 200, body });
    expect(work.arrivals).toBe(0);
  });
});

const [SOCKET_IO, WS] = SOCKET_PLATFORMS as readonly [SocketPlatform, SocketPlatform];
const BID: Bid = { auction: 'vase', amount: 100 };

async function startGateway(
  sockets: SocketPlatform,
  lock: RedisLockModuleOptions,
  gateway: Type = AuctionGateway,
): Promise<HttpApp & { readonly bids: readonly Bid[] }> {
  const bids: Bid[] = [];
  const auctions: Auctions = {
    async acceptIfHighest(bid) {
      bids.push(bid);
      await work.pass();
      return true;
    },
  };
  const app = await startHttpApp({
    lock,
    providers: [gateway, { provide: Auctions, useValue: auctions }],
    configure: (created) => created.useWebSocketAdapter(sockets.adapter(created)),
  });
  cleanUp(() => work.open());
  return { ...app, bids };
}

describe.each([
  { library: 'socket.io', sockets: SOCKET_IO },
  { library: 'ws', sockets: WS },
])('the gateway on $library', ({ sockets }) => {
  async function connect({ url }: HttpApp): ReturnType<SocketPlatform['connect']> {
    const client = await sockets.connect(url);
    cleanUp(() => client.close());
    return client;
  }

  it('runs the bids for one auction in turn, while another auction does not wait', async () => {
    const app = await startGateway(sockets, WAITING);
    const [ann, bob] = [await connect(app), await connect(app)];
    const [higher, other] = [
      { ...BID, amount: 200 },
      { ...BID, auction: 'lamp' },
    ];
    ann.send('bid', BID);
    await work.arrived();

    bob.send('bid', higher);
    await untilWaiting(app.locks, 'auction:vase');
    bob.send('bid', other);
    await work.arrived(2);
    work.open();
    await work.arrived(3);

    expect(app.bids).toEqual([BID, other, higher]);
  });

  it('sends the event that the page shows if the lock is held, and keeps the connection', async () => {
    const app = await startGateway(sockets, NOT_WAITING);
    const client = await connect(app);
    const release = await app.takeAsStranger('auction:vase', Infinity);

    client.send('bid', BID);
    await eventually(() => client.events.length + app.bids.length > 0);
    expect([client.events, app.bids]).toEqual([[responseOf('a gateway')], []]);

    await release();
    client.send('bid', BID);
    await work.arrived();
  });
});

describe('a socket.io client that awaits an acknowledgement while the lock is held', () => {
  @WebSocketGateway()
  class GatewayWithOnBusy {
    @SubscribeMessage('bid')
    @WithLock('auction:{0.auction}', { onBusy: () => ({ accepted: false, retry: true }) })
    async bid(@MessageBody() _bid: Bid): Promise<{ accepted: boolean }> {
      return { accepted: true };
    }
  }

  async function connectTo(gateway: Type): Promise<Socket> {
    const app = await startGateway(SOCKET_IO, NOT_WAITING, gateway);
    await app.takeAsStranger('auction:vase', Infinity);
    work.open();
    const socket = io(app.url, { transports: ['websocket'], reconnection: false, forceNew: true });
    cleanUp(() => socket.disconnect());
    return socket;
  }

  it('gets none', async () => {
    const socket = await connectTo(AuctionGateway);
    const onException = jest.fn();
    socket.on('exception', onException);

    const refused = Promise.allSettled([socket.emitWithAck('bid', BID)]);
    await eventually(() => onException.mock.calls.length > 0);
    // A socket keeps its order, so an acknowledgement of the first bid would arrive before this one.
    expect(await socket.emitWithAck('bid', { ...BID, auction: 'lamp' })).toEqual({ accepted: true });
    socket.disconnect();

    expect(await refused).toMatchObject([{ status: 'rejected' }]);
  });

  it('gets the result of onBusy', async () => {
    const socket = await connectTo(GatewayWithOnBusy);

    expect(await socket.emitWithAck('bid', BID)).toEqual({ accepted: false, retry: true });
  });
});
