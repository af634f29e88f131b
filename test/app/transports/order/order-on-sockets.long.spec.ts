// One read from a WebSocket may bring several messages too. This app has no microservice.
import { expect, it } from '@jest/globals';
import { MessageBody, SubscribeMessage, WebSocketGateway } from '@nestjs/websockets';
import { cleanUp } from '../../../support/clean-up.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp } from '../../../support/http-app.js';
import { SOCKET_PLATFORMS } from '../../../support/transport-sockets.js';
import { classWith, LOCKED_KINDS, Orders } from './handlers.js';

it.each([
  ['Socket.IO', SOCKET_PLATFORMS[0]!],
  ['ws', SOCKET_PLATFORMS[1]!],
])('on %s, calls with one key begin in the order of their messages', async (_, { adapter, connect }) => {
  const gateways = LOCKED_KINDS.map((kind) => classWith({ kind }, SubscribeMessage(kind), MessageBody()));
  for (const gateway of gateways) WebSocketGateway()(gateway);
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
