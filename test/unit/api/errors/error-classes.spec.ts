import { describe, expect, it } from '@jest/globals';
import * as library from '../../../../lib/index.js';
import { ERROR_RESPONSES } from '../../../../lib/nest/framework/transports/error-responses.js';

const { RedisLockError } = library;
const CAUSE = new Error('the cause');

/** One error of each class. Their codes are recorded in `surface.json`. */
const ERRORS = [
  () => new library.LockNotAcquiredError({ key: 'k', waitedMs: 5, retryAfterMs: 7, cause: CAUSE }),
  () => new library.LockLostError({ key: 'k', reason: 'expired', cause: CAUSE }),
  () => new library.LockBackendError('broken', { key: 'k', cause: CAUSE }),
  () => new library.LockReentryError('k'),
  () => new library.LockKeyError('bad', { key: 'k' }),
  () => new library.LockQueueFullError('k', 3),
  () => new library.LockClosedError('k'),
  () => new library.LockNotHeldError('k'),
  () => new library.RedisLockOptionsError({ option: 'ttl', value: '5', remedy: 'pass more', key: 'k' }),
].map((make) => ({ error: make(), name: make().name }));

const classOf = (name: string): any => (library as Record<string, unknown>)[name];
/** Returns the names of the error classes of which `error` is an instance. */
const classesOf = (error: unknown): string[] =>
  ERRORS.map(({ name }) => name).filter((name) => error instanceof classOf(name));

describe.each(ERRORS)('$name', ({ error, name }) => {
  it('is an instance of its class and of the base, and of no sibling, even from another copy of the package', () => {
    const { code } = classOf(name);
    expect(error).toMatchObject({ name, code, key: 'k' });
    // An error from another copy of the package has a different class, but the same symbol property.
    const foreign = Object.defineProperty(new Error('foreign'), Symbol.for('nestjs-redis-lock:code'), { value: code });
    for (const each of [error, foreign]) {
      expect(each).toBeInstanceOf(RedisLockError);
      expect(classesOf(each)).toEqual([name]);
    }
    for (const other of [undefined, { code }, Object.assign(new Error('other'), { code })])
      expect([other instanceof RedisLockError, classesOf(other)]).toEqual([false, []]);
  });

  it('reveals neither key nor cause when it is serialised', () => {
    expect(Object.keys(error)).not.toEqual(
      expect.arrayContaining([expect.stringMatching(/^(?:key|cause|name|message|stack)$/)]),
    );
    expect(JSON.stringify(error)).not.toMatch(/"k"|the cause/);
  });
});

describe('errors', () => {
  it('are all listed in this spec', () => {
    const exported = Object.keys(library).filter((name) => name.endsWith('Error'));
    expect(exported.sort()).toEqual(['RedisLockError', ...ERRORS.map(({ name }) => name)].sort());
  });

  it('of derived classes work with instanceof as usual, even if the class has its own code', () => {
    class PaymentLockError extends library.LockBackendError {
      static override readonly code: any = 'PAYMENT_LOCK';
    }
    class SameCodeError extends library.LockBackendError {
      static override readonly code = 'LOCK_BACKEND';
    }
    for (const Derived of [PaymentLockError, SameCodeError]) {
      expect(new Derived('of payments') instanceof Derived).toBe(true);
      expect(new library.LockBackendError('ours') instanceof Derived).toBe(false);
    }
  });

  it('show control characters of a key as escapes', () => {
    expect(new library.LockNotHeldError('a\u0085b\u202ec').message).toMatch(/^Lock "a\\u0085b\\u202ec" is not held/u);
  });

  it('say why no lock is held, and why the key of a taken lock will not expire', () => {
    expect(new library.LockNotHeldError().message).toMatch(/^No lock is held here: .* within withLock\(\) or /u);
    expect(library.LockNotHeldError.afterAnswer('Orders.pay').message).toMatch(/^Orders\.pay did not run: /u);
    const taken = { key: 'k', waitedMs: 5, retryAfterMs: 7 };
    expect(new library.LockNotAcquiredError(taken).message).toBe('Lock "k" is already held (waited 5 ms).');
    expect(new library.LockNotAcquiredError({ ...taken, leaseMs: Infinity }).message).toMatch(/ Its key has no expiry/);
  });

  /** got, axios-retry, undici, Envoy (and so Istio) retry these statuses, as do clients that wait for a lock. */
  it('of lost locks map to a status that clients do not retry, because the handler has already run', () => {
    const { status, grpc } = ERROR_RESPONSES.LOCK_LOST;
    expect([408, 409, 413, 425, 429]).not.toContain(status);
    expect(status).toBeLessThan(500);
    // Clients also retry these gRPC codes: DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED, ABORTED, INTERNAL, UNAVAILABLE.
    expect([4, 8, 10, 13, 14]).not.toContain(grpc);
  });
});
