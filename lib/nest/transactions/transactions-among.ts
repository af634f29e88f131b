import { types } from 'node:util';
import type { Transaction } from '../../locks/engine/context/transaction.interface.js';
import { isInspectable, isObjectOrFunction, ownValueOf } from './inspection.js';
import { transactionOf } from './transaction-of.js';

/**
 * The fields of a method's argument that are searched for a transaction, as in `save(order, { transaction })`.
 * Repositories keep theirs in `queryRunner` or `em`.
 */
export const FIELDS = ['transaction', 'tx', 'trx', 'client', 'session', 'manager', 'queryRunner', 'em'];

/**
 * Returns the distinct open transactions among a method's arguments and their `FIELDS`, or `undefined` if there is
 * none. Never throws, and runs no getter or Proxy trap.
 *
 * Performance: this runs for every locked call, and allocates nothing unless it finds a transaction.
 */
export function transactionsAmong(args: readonly unknown[]): Transaction[] | undefined {
  // If the lock is acquired before Nest's pipes have run, `args` is a placeholder Proxy that must not be read.
  if (types.isProxy(args)) return undefined;

  let found: Transaction[] | undefined;
  for (const arg of args) {
    if (!isObjectOrFunction(arg)) continue;

    found = withTransaction(found, transactionOf(arg));
    if (!isInspectable(arg)) continue;
    for (const name of FIELDS) found = withTransaction(found, transactionOf(ownValueOf(arg, name)));
  }
  return found;
}

/** Adds the transaction to `list` if it is open and not yet listed. Creates the list if it is `undefined`. */
export function withTransaction(
  list: Transaction[] | undefined,
  transaction: Transaction | undefined,
): Transaction[] | undefined {
  if (transaction?.isOpen !== true) return list;
  if (list === undefined) return [transaction];

  if (!list.includes(transaction)) list.push(transaction);
  return list;
}
