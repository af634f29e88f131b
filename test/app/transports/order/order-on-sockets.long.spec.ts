// The order of calls in an app with gateways and no microservice. One read from a WebSocket may bring several messages.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { UseGuards, UseInterceptors, type WebSocketAdapter } from '@nestjs/common';
import { MessageBody, SubscribeMessage, WebSocketGateway } from '@nestjs/websockets';
import { cleanUp } from '../../../support/clean-up.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp } from '../../../support/http-app.js';
import { SOCKET_PLATFORMS } from '../../../support/transport-sockets.js';
import { classWith, LOCKED_KINDS, Orders } from './handlers.js';

/** What docs/microservices-reference.md recommends for the versions of Nest that skip an empty list of interceptors. */
const passThrough = UseInterceptors({ intercept: (_, next) => next.handle() });

it.each<[string, (typeof SOCKET_PLATFORMS)[number], ClassDecorator[]]>([
  ['Socket.IO', SOCKET_PLATFORMS[0]!, []],
  ['ws', SOCKET_PLATFORMS[1]!, []],
  ['Socket.IO with an interceptor', SOCKET_PLATFORMS[0]!, [passThrough]],
  ['ws with an interceptor', SOCKET_PLATFORMS[1]!, [passThrough]],
])('on %s, calls with one key begin in the order of their messages', async (_, { adapter, connect }, decorators) => {
  const gateways = LOCKED_KINDS.map((kind) => classWith({ kind }, SubscribeMessage(kind), MessageBody()));
  for (const gateway of gateways) for (const decorate of [WebSocketGateway(), ...decorators]) decorate(gateway);
  const { app, url } = await startHttpApp({
    providers: [Orders, ...gateways],
    configure: (created) => void created.useWebSocketAdapter(adapter(created)),
  });
  const client = await connect(url);
  cleanUp(() => client.close());

  const events = [...LOCKED_KINDS, ...LOCKED_KINDS.toReversed()];
  for (const [id, event] of events.entries()) client.send(event, { key: 'a', id });

  const { begun } = app.get(Orders);
  await eventually(() => begun.length === events.length);
  expect(begun.map(({ id }) => id)).toEqual([...events.keys()]);
});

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
