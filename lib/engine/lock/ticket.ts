import { RedisLockOptionsError } from '../../errors/redis-lock-options.error.js';
import { MAX_TICKET_LENGTH } from '../../redis-lock.constants.js';
import type { HeldLeases } from '../lease/lease.interface.js';
import type { LockStore } from '../store/lock-store.interface.js';
import { permitsOf } from '../store/permits.js';

/** The version of the format, with which each ticket begins. */
const VERSION = '1.';

/** What a ticket says. */
export interface Ticket {
  /** The value of the key. */
  readonly value: string;
  /**
   * How long before the end of the lease in Redis `minHold` is over, in ms; `undefined` without `minHold`. The clocks
   * of the two processes may differ, so the ticket contains no time of day.
   */
  readonly minHoldMargin: number | undefined;
}

export function ticketFor(value: string, minHoldMargin?: number): string {
  return VERSION + Buffer.from(value).toString('base64url') + (minHoldMargin === undefined ? '' : `.${minHoldMargin}`);
}

/** Reads a ticket; `undefined` if it is not one. */
export function readTicket(ticket: string): Ticket | undefined {
  if (!ticket.startsWith(VERSION) || ticket.length > MAX_TICKET_LENGTH) return undefined;
  const [encoded, digits] = ticket.slice(VERSION.length).split('.');
  const value = Buffer.from(encoded ?? '', 'base64url').toString();
  const minHoldMargin = digits === undefined ? undefined : Number(digits);
  return ticketFor(value, minHoldMargin) === ticket && value !== '' && !Number.isNaN(minHoldMargin)
    ? { value, minHoldMargin }
    : undefined;
}

/**
 * Checks whether a caller can continue the lock of a ticket.
 *
 * @throws {RedisLockOptionsError}
 */
export function checkTicket(keys: readonly string[], { permits }: { readonly permits: number }): void {
  const refuse = (message: string): never => {
    throw new RedisLockOptionsError({ option: 'ticket', message });
  };
  if (keys.length > 1) {
    refuse('A ticket continues a lock on a single key. Pass the key of the lock that was handed off.');
  }
  if (permits !== 1) refuse('A ticket continues a lock with a single holder. Leave out permits and shared.');
}

/**
 * Checks whether another caller could continue a lock with these leases.
 *
 * @throws {RedisLockOptionsError}
 */
export function checkHandOff({ replace }: Pick<LockStore, 'replace'>, leases: HeldLeases, holders: number): void {
  const refuse = (message: string): never => {
    throw new RedisLockOptionsError({ option: 'handOff()', message });
  };
  if (replace === undefined) {
    refuse('handOff() does not work on independent servers. Release the lock, and acquire it where it is needed.');
  }
  if (leases.length > 1) {
    refuse('handOff() works on a single key, but this lock has several. Acquire one lock per key.');
  }
  if (permitsOf(leases[0].value) !== 1) {
    refuse('handOff() does not work with permits or shared. Release the lock, and acquire it where it is needed.');
  }
  if (holders > 1) {
    refuse(
      "handOff() does not work while an inner call shares the lock (reentry: 'share'). Call it when the inner call has ended.",
    );
  }
}
