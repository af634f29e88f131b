import { once } from 'node:events';
import { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { INestApplication } from '@nestjs/common';

const ignore = (): void => undefined;

/**
 * Sends a GET request to an Express app as `@codegenie/serverless-express` 5.0 does. There is no server or real socket,
 * so the response emits `finish` but never `close`. `test/package` tests the real library.
 */
export async function requestWithoutServer(
  app: INestApplication,
  url: string,
): Promise<{ readonly status: number; readonly text: string }> {
  const chunks: Buffer[] = [];
  const write = (chunk: string | Buffer, _encoding: unknown, onWritten?: () => void): boolean => {
    chunks.push(Buffer.from(chunk));
    onWritten?.();
    return true;
  };
  const ignored = { on: ignore, removeListener: ignore, destroy: ignore, cork: ignore, uncork: ignore };
  const socket = { _writableState: {}, writable: true, write, ...ignored } as unknown as Socket;

  const request = Object.assign(new IncomingMessage(socket), { method: 'GET', url, complete: true });
  const response = Object.assign(new ServerResponse(request), { useChunkedEncodingByDefault: false });
  response.assignSocket(socket);

  const finished = once(response, 'finish');
  app.getHttpAdapter().getInstance()(request, response);
  await finished;

  const sent = Buffer.concat(chunks).toString();
  return { status: response.statusCode, text: sent.slice(sent.indexOf('\r\n\r\n') + 4) };
}
