import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer, type AddressInfo } from 'node:net';
import { afterEach, describe, expect, it } from '@jest/globals';
import { ValueGenerator } from '../../lib/locks/engine/lease/value-generator.js';
import { markAsRelay, LeakWatch, type Channel } from '../support/leak-watch.js';
import { RecordingLogger } from '../support/recording-logger.js';
import { uniqueKey } from '../support/unique-key.js';
import { rejection } from '../support/watch.js';

const TOKEN = new ValueGenerator().next(undefined);
const PREFIXED = `${uniqueKey('app')}:order:1`;

describe('LeakWatch', () => {
  it.each<[string, Channel, string]>([
    ['a token', 'log lines', `held by ${TOKEN}`],
    ['a password', 'log lines', 'redis://:anything@redis.example'],
    ['a key', 'responses', `"${PREFIXED}" is taken`],
    ['a field of an error', 'errors', '{"cause":{},"code":"LOCK_BACKEND"}'],
    ['nothing', 'log lines', `The lock ${PREFIXED} is taken.`],
    ['nothing', 'responses', '{"key":"order:1"}'],
  ])('finds %s among the %s: %s', (what, channel, text) => {
    const watch = new LeakWatch();
    watch.look(channel, text);
    expect(watch.take()).toEqual(what === 'nothing' ? [] : [expect.stringContaining(`${what} among the ${channel}`)]);
  });

  describe('is active in each spec file', () => {
    const found = (): string[] => (globalThis.leakWatch as LeakWatch).take();

    afterEach(() => expect(found()).toEqual([]));

    it('for HTTP responses', async () => {
      const server = createHttpServer((_, response) => response.end(TOKEN)).listen(0, '127.0.0.1');
      await once(server, 'listening');
      await (await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)).text();
      server.closeAllConnections();
      server.close();
      expect(found().join()).toContain('a token among the responses');
    });

    it('for all data that servers send, except for relays of Redis', async () => {
      for (const mark of [() => undefined, markAsRelay]) {
        const server = createServer((socket) => void socket.end(TOKEN)).listen(0, '127.0.0.1');
        mark(server);
        await once(server, 'listening');
        await once(connect((server.address() as AddressInfo).port, '127.0.0.1').resume(), 'close');
        server.close();
        expect(found()).toHaveLength(mark === markAsRelay ? 0 : 1);
      }
    });

    it('for log lines and errors', async () => {
      new RecordingLogger().warn(TOKEN);
      await rejection(Promise.reject(Object.assign(new Error('taken'), { code: 'LOCK_NOT_ACQUIRED', key: 'order:1' })));
      expect(found()).toHaveLength(2);
    });
  });
});
