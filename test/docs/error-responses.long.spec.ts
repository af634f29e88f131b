import { status as GRPC } from '@grpc/grpc-js';
import { HttpStatus } from '@nestjs/common';
import { beforeAll, describe, expect, it } from '@jest/globals';
import {
  LockBackendError,
  LockClosedError,
  LockKeyError,
  LockLostError,
  LockNotAcquiredError,
  LockNotHeldError,
  LockQueueFullError,
  LockReentryError,
  RedisLockOptionsError,
  type RedisLockError,
  type RedisLockErrorCode,
} from 'nestjs-redis-lock';
import { ERROR_RESPONSES } from '../../lib/nest/framework/transports/error-responses.js';
import { startHybridApp, type HybridApp } from '../support/hybrid-app.js';
import { withoutLeak } from '../support/leaks.js';
import { setTimeout as pause } from 'node:timers/promises';
import { readExample } from './readme-code.js';

/** Clients must never see this key. */
const SECRET_KEY = 'order:secret';

/** Creates each error of the package, with everything that a service puts into it. */
const LOCK_FAILURES: Readonly<Record<RedisLockErrorCode, () => RedisLockError>> = {
  LOCK_NOT_ACQUIRED: () => new LockNotAcquiredError({ key: SECRET_KEY, waitedMs: 5, retryAfterMs: 4_100 }),
  LOCK_KEY: () => new LockKeyError(`The key "${SECRET_KEY}" is bad.`, { key: SECRET_KEY }),
  LOCK_QUEUE_FULL: () => new LockQueueFullError(SECRET_KEY, 3),
  LOCK_BACKEND: () =>
    new LockBackendError(`Could not acquire lock "${SECRET_KEY}".`, {
      key: SECRET_KEY,
      cause: Object.assign(new Error('secret'), { args: [SECRET_KEY] }),
    }),
  LOCK_LOST: () => new LockLostError({ key: SECRET_KEY, reason: 'stolen' }),
  LOCK_CLOSED: () => new LockClosedError(SECRET_KEY),
  LOCK_REENTRY: () => new LockReentryError(SECRET_KEY),
  LOCK_NOT_HELD: () => new LockNotHeldError(SECRET_KEY),
  LOCK_OPTIONS: () =>
    new RedisLockOptionsError({ option: 'ttl', value: SECRET_KEY, remedy: 'pass more', key: SECRET_KEY }),
};

/** A client sends this instead of an error code to run work whose signal aborts with a `LockLostError`. */
const ABORTED = 'ABORTED';

const LOCK_CODES = Object.keys(LOCK_FAILURES) as RedisLockErrorCode[];

/** A transport, and the paths of the code and the status in the errors that its clients receive. */
interface Row {
  readonly title: string;
  readonly by: keyof HybridApp['call'];
  /** The GraphQL driver that the row needs. */
  readonly driver?: 'Apollo' | 'Mercurius';
  readonly code: string;
  /** Some transports have no status. */
  readonly status?: string;
}

const ROWS: readonly Row[] = [
  { title: 'HTTP', by: 'http', code: 'body.code', status: 'status' },
  {
    title: 'GraphQL, Apollo',
    by: 'graphql',
    driver: 'Apollo',
    code: 'extensions.originalError.code',
    status: 'extensions.originalError.statusCode',
  },
  {
    title: 'GraphQL, Mercurius',
    by: 'graphql',
    driver: 'Mercurius',
    code: 'extensions.code',
    status: 'extensions.status',
  },
  { title: 'gRPC', by: 'grpc', code: 'metadata.lock-code', status: 'status' },
  { title: 'other microservices', by: 'microservice', code: 'code' },
  { title: 'WebSockets (event `exception`)', by: 'socket', code: 'data.code' },
];

const at = (response: unknown, path: string): any =>
  path.split('.').reduce<any>((value, name) => value?.[name] as unknown, response);

/** For each row, the errors that clients received, by code. */
const received = ROWS.map((): Record<string, unknown> => ({}));

describe.each([
  { platform: 'Express', driver: 'Apollo' },
  { platform: 'Fastify', driver: 'Mercurius' },
] as const)('an error of this package in a hybrid app on $platform', ({ platform, driver }) => {
  let hybrid: HybridApp;

  beforeAll(async () => {
    const run = (code: string): Promise<never> =>
      code === ABORTED
        ? pause(60_000, undefined as never, { signal: AbortSignal.abort(LOCK_FAILURES.LOCK_LOST()) })
        : Promise.reject(LOCK_FAILURES[code as RedisLockErrorCode]());
    hybrid = await startHybridApp({ platform, driver, run });
  });

  const rows = ROWS.map((row, index) => ({ ...row, index })).filter((row) => (row.driver ?? driver) === driver);

  it.each(rows.flatMap((row) => LOCK_CODES.map((errorCode) => ({ ...row, errorCode }))))(
    'reaches a client of $title as $errorCode, without key and cause',
    async ({ by, code, errorCode, index }) => {
      const response = await hybrid.call[by](errorCode).response.catch((error: unknown) => error);
      expect(at(withoutLeak(response, 'order:'), code)).toBe(errorCode);
      const row = received[index]!;
      expect(response).toEqual(row[errorCode] ?? response);
      row[errorCode] = response;
    },
  );

  it.each(rows)('reaches a client of $title as LOCK_LOST if work ended because of it', async ({ by, code }) => {
    const response = await hybrid.call[by](ABORTED).response.catch((error: unknown) => error);
    expect(at(withoutLeak(response, 'order:'), code)).toBe('LOCK_LOST');
  });

  it('is only logged as an error if it is a bug in the app', () => {
    const bugs = Object.values(ERROR_RESPONSES).filter(({ status }) => status === HttpStatus.INTERNAL_SERVER_ERROR);
    expect(hybrid.log.at('error')).toHaveLength(bugs.length * rows.length);
  });

  it('is only logged as a warning by a microservice, whose sender may not wait for it', () => {
    expect(hybrid.log.at('warn').filter((line) => !line.includes('Handlers.message'))).toEqual([]);
  });
});

describe('docs/errors.md', () => {
  const page = readExample('docs/errors.md');

  it.each(LOCK_CODES)('has the status of %s', (code) => {
    const [, http, grpc] = new RegExp(`^\\| \`${code}\` \\| ([^|]+) \\| ([^|]+) \\|`, 'mu').exec(page) ?? [];
    for (const [index, { title, by, status }] of ROWS.entries()) {
      if (status === undefined) continue;
      const value = at(received[index]?.[code], status) as number;
      expect([title, by === 'grpc' ? `${value} \`${GRPC[value]}\`` : `${value}`]).toEqual([
        title,
        by === 'grpc' ? grpc : http,
      ]);
    }
  });

  it.each(ROWS)('says where clients of $title find the code', ({ title, code }) => {
    expect(page).toContain(`| ${title} | \`${code}\` |`);
  });
});
