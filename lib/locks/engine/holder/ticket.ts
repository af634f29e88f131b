import { MAX_TICKET_LENGTH } from '../../../api/constants.js';
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import type { HeldLease } from '../lease/lease.interface.js';
import type { LockStore } from '../store/lock-store.interface.js';
import { EXCLUSIVE, permitsOf } from '../store/permits.js';

const VERSION_PREFIX = '1.';

/**
 * What a caller needs to continue a lock that was handed off. As text, a ticket is `1.<value in base64url>`, followed
 * by `.<minHoldMargin>` if there is one.
 */
export interface Ticket {
  /** The value that the key holds until the ticket is redeemed. */
  readonly value: string;
  /**
   * How many ms before the key's expiry `minHold` is over, or `undefined` without `minHold`. It is not a time of day,
   * because the clocks of the two processes may differ.
   */
  readonly minHoldMargin: number | undefined;
}

export function ticketFor(value: string, minHoldMargin?: number): string {
  const ticket = VERSION_PREFIX + Buffer.from(value).toString('base64url');
  return minHoldMargin === undefined ? ticket : `${ticket}.${minHoldMargin}`;
}

/** Parses a ticket string. Returns `undefined` if it is not a valid ticket. */
export function readTicket(text: string): Ticket | undefined {
  if (!text.startsWith(VERSION_PREFIX) || text.length > MAX_TICKET_LENGTH) return undefined;

  const [encodedValue = '', margin] = text.slice(VERSION_PREFIX.length).split('.');
  const value = Buffer.from(encodedValue, 'base64url').toString();
  const minHoldMargin = margin === undefined ? undefined : Number(margin);
  if (value === '' || Number.isNaN(minHoldMargin)) return undefined;

  // Base64 decoding skips invalid characters. So only accept the ticket if encoding it again gives the same string.
  return ticketFor(value, minHoldMargin) === text ? { value, minHoldMargin } : undefined;
}

/**
 * Checks that a call with these keys and options can redeem a ticket.
 *
 * @throws {RedisLockOptionsError}
 */
export function checkTicket(keys: readonly string[], { permits }: { readonly permits: number }): void {
  if (keys.length > 1) {
    throw ticketError('A ticket continues a lock on a single key. Pass the key of the lock that was handed off.');
  }
  if (permits !== EXCLUSIVE) {
    throw ticketError('A ticket continues a lock with a single holder. Leave out permits and shared.');
  }
}

/**
 * Checks that a lock with this lease can be handed off.
 *
 * @throws {RedisLockOptionsError}
 */
export function checkHandOff(store: Pick<LockStore, 'replace'>, lease: HeldLease, handleCount: number): void {
  if (store.replace === undefined) {
    throw handOffError(
      'handOff() does not work on a quorum. Release the lock, and acquire it where it is needed. ' +
        'Another caller may hold it in between.',
    );
  }
  if (permitsOf(lease.value) !== EXCLUSIVE) {
    throw handOffError(
      'handOff() does not work with permits or shared. Release the lock, and acquire it where it is needed. ' +
        'Another caller may hold it in between.',
    );
  }
  if (handleCount > 1) throw sharedWithInnerCallError();
}

export function severalKeysError(): RedisLockOptionsError {
  return handOffError(
    'handOff() works on a single key, but this lock has several. Acquire one lock per key, always in the same order.',
  );
}

export function sharedWithInnerCallError(): RedisLockOptionsError {
  return handOffError(
    "handOff() does not work while an inner call shares the lock (reentry: 'share'), or a transaction keeps it. " +
      'Call it when the inner call has ended. In a transaction, hand off the first lock that you acquire on the key.',
  );
}

function ticketError(message: string): RedisLockOptionsError {
  return new RedisLockOptionsError({ option: 'ticket', message });
}

function handOffError(message: string): RedisLockOptionsError {
  return new RedisLockOptionsError({ option: 'handOff()', message });
}
