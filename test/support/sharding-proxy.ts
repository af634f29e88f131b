import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import type { Redis } from 'ioredis';
import { cleanUp } from './clean-up.js';
import { encodeReply, RespFrames, wordsOf } from './resp-frames.js';

/**
 * Twemproxy does not support these commands, and closes the connection when it gets one.
 *
 * Source: https://github.com/twitter/twemproxy/blob/master/notes/redis.md
 */
const UNSUPPORTED = /^(?:client|hello|info|publish|scan|select|subscribe)$/u;

/**
 * Starts a proxy that shards commands over two servers by their first key or its hash tag. Returns the proxy's port.
 */
export async function startShardingProxy(shards: readonly [Redis, Redis]): Promise<number> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
    const frames = new RespFrames();
    let last = Promise.resolve();
    socket.on('data', (chunk: Buffer) => {
      for (const frame of frames.push(chunk)) {
        const words = wordsOf(frame);
        if (UNSUPPORTED.test((words[0] ?? '').toLowerCase())) return void socket.destroy();
        const reply = replyTo(shards, words).then(encodeReply, (error: Error) => `-${error.message}\r\n`);
        last = last.then(async () => void (socket.writable && socket.write(await reply)));
      }
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  cleanUp(() => {
    sockets.forEach((socket) => socket.destroy());
    server.close();
  });
  return (server.address() as AddressInfo).port;
}

async function replyTo(shards: readonly [Redis, Redis], [name = '', ...args]: readonly string[]): Promise<unknown> {
  const command = name.toLowerCase();
  const key = (command.startsWith('eval') ? args[2] : args[0]) ?? '';
  return shards[shardOf(key)].call(command, ...args);
}

function shardOf(key: string): 0 | 1 {
  const tag = /\{(.+?)\}/u.exec(key)?.[1] ?? key;
  return ([...tag].reduce((sum, letter) => sum + letter.charCodeAt(0), 0) % 2) as 0 | 1;
}
