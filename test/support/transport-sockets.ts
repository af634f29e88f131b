import { once } from 'node:events';
import type { INestApplication, WebSocketAdapter } from '@nestjs/common';
import { IoAdapter } from '@nestjs/platform-socket.io';
import { WsAdapter } from '@nestjs/platform-ws';
import { io } from 'socket.io-client';
import { WebSocket } from 'ws';
import { eventually } from './eventually.js';

interface SocketEvent {
  readonly event: string;
  readonly data: any;
}

/** A WebSocket gateway client, with the same interface for Socket.IO and `ws`. */
interface SocketClient {
  send(event: string, data: unknown): void;
  /** The events that have arrived so far. */
  readonly events: readonly SocketEvent[];
  close(): void;
}

export interface SocketPlatform {
  readonly adapter: (app: INestApplication) => WebSocketAdapter;
  readonly connect: (url: string) => Promise<SocketClient>;
}

export const SOCKET_PLATFORMS: readonly SocketPlatform[] = [
  { adapter: (app) => new IoAdapter(app), connect: connectSocketIo },
  { adapter: (app) => new WsAdapter(app), connect: connectWs },
];

async function connectSocketIo(url: string): Promise<SocketClient> {
  const socket = io(url, { transports: ['websocket'], reconnection: false, forceNew: true });
  const events: SocketEvent[] = [];
  socket.onAny((event: string, data: unknown) => void events.push({ event, data }));
  await eventually(() => socket.connected);
  return {
    events,
    send: (event, data) => void socket.emit(event, data),
    close: () => void socket.disconnect(),
  };
}

async function connectWs(url: string): Promise<SocketClient> {
  const socket = new WebSocket(url.replace('http', 'ws'));
  const events: SocketEvent[] = [];
  socket.on('message', (message: Buffer) => void events.push(JSON.parse(message.toString()) as SocketEvent));
  await once(socket, 'open');
  return {
    events,
    send: (event, data) => socket.send(JSON.stringify({ event, data })),
    close: () => socket.terminate(),
  };
}
