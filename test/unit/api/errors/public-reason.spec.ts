import { describe, expect, it } from '@jest/globals';
import { fullMessageOf } from '../../../../lib/api/errors/full-message.js';
import { asStoreFailure } from '../../../../lib/locks/engine/store/deadline.js';
import { backendError, type StoreFailure } from '../../../../lib/locks/engine/store/store-failure.js';
import {
  caughtRefusal,
  ConnectionDown,
  disconnectFailure,
  notSentFailure,
  toStoreFailure,
} from '../../../../lib/locks/stores/connection/redis-failure.js';

const HOST = 'CACHE7';

const WAYS: Record<string, (cause: Error) => StoreFailure> = {
  "a driver's error": (cause) => toStoreFailure(cause),
  'a reply': (cause) => toStoreFailure(Object.assign(cause, { name: 'ReplyError' })),
  'an error that a script has caught': (cause) => caughtRefusal(cause.message) ?? toStoreFailure(cause),
  'a bug in a store': asStoreFailure,
  'a connection that is down': (cause) => new ConnectionDown({ cause }),
  'a connection that broke': disconnectFailure,
  'nested failures': (cause) => notSentFailure('outer', { cause: notSentFailure('inner', { cause }) }),
};

describe.each(Object.entries(WAYS))('through %s', (_, failureOf) => {
  it.each([
    [`connect ECONNREFUSED ${HOST}:6379`, 'ECONNREFUSED'],
    [`getaddrinfo ENOTFOUND ${HOST}`, 'ENOTFOUND'],
    [`Hostname/IP does not match certificate's altnames: Host: ${HOST}. is not in the cert's altnames`, 'certificate'],
    [`ASK 3999 ${HOST}:6381`, 'ASK'],
    [`OOM on ${HOST}`, 'OOM'],
    [`NOPERM not on ${HOST}`, 'NOPERM'],
    [`${HOST} is unwell, says a proxy`, ''],
  ])('only operators get the address in "%s"', (text, reason) => {
    const error = backendError('Could not lock', failureOf(new Error(text)));

    expect(`${error.message} ${error.stack}`).not.toContain(HOST);
    expect(error.message).toContain(reason);
    expect((error.cause as Error).message).toContain(text);
    expect(fullMessageOf(error)).toContain(text);
    expect(fullMessageOf(new Error(`Wrapped: ${error.message}`, { cause: error }))).toContain(text);
  });
});
