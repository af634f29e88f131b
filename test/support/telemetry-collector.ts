import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';

export interface TelemetryCollector {
  readonly url: string;
  /** The body of each request so far, decompressed. */
  readonly batches: readonly string[];
  stop(): void;
}

/** Stands in for the service that a library such as Observe or Sentry sends its data to. It listens on loopback. */
export async function startCollector(): Promise<TelemetryCollector> {
  const batches: string[] = [];
  const server = createServer((request, response) => {
    const receive = (body: Buffer): void => {
      batches.push(String(request.headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body));
      response.end('{}');
    };
    // An app that shuts down may abort the upload of its last batch.
    buffer(request).then(receive, () => response.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, batches, stop: () => server.close() };
}
