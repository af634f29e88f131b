/*
 * Only this file uses the exports of ioredis. An app's tests may mock ioredis for the app's own client. That mock
 * applies here too, so nothing is read from ioredis until a lock module needs a connection.
 *
 * Each export has to be read by its name. If `ioredis` itself is used as a value, webpack builds a namespace object. In
 * the webpack of Nest's CLI 10, that object lacks the named exports, because ioredis exports a class.
 */
import * as ioredis from 'ioredis';
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import type { ServerOptions } from './endpoint.js';
import { socketConnectorOf } from './socket-connector.js';

/** @throws {RedisLockOptionsError} when a mock lacks the exports of ioredis. */
export function assertIoredis(): void {
  if (!hasExports()) throw mockError();
}

/**
 * Returns the options with the ioredis defaults filled in. ioredis throws on some invalid options.
 *
 * @throws {RedisLockOptionsError} when ioredis is mocked.
 */
export function completeOptions(given: ServerOptions): ServerOptions {
  assertIoredis();
  const { options } = new ioredis.Redis({ ...given, lazyConnect: true } as object) as Partial<ioredis.Redis>;
  if (options === undefined) throw mockError();
  return options;
}

/** @throws {RedisLockOptionsError} when only the client class is mocked. The checks at startup miss such a mock. */
export function newClient(options: ServerOptions): ioredis.Redis {
  const connector = options.socket && { Connector: socketConnectorOf(ioredis.AbstractConnector) };
  const client = new ioredis.Redis({ ...options, ...connector } as object);

  // A real client has both of these members, even if it is subclassed, spied on or instrumented.
  const { status, sendCommand } = client as Partial<ioredis.Redis>;
  if (typeof status !== 'string' || typeof sendCommand !== 'function') throw mockError();
  return client;
}

function hasExports(): boolean {
  try {
    return typeof ioredis.Redis === 'function' && typeof ioredis.AbstractConnector === 'function';
  } catch {
    // A Vitest mock throws when a missing export is read, and a Jest mock of the module may be `undefined`.
    return false;
  }
}

function mockError(): RedisLockOptionsError {
  const message =
    'RedisLockModule needs the real ioredis, but that package is mocked. ' +
    'In a test, import RedisLockTestingModule from nestjs-redis-lock/testing instead, or call useLocksInMemory(builder).';
  return new RedisLockOptionsError({ option: 'RedisLockModule', message });
}
