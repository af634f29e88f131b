/*
 * `@nestjs-cls/transactional`, with any of its adapters. If `tx` belongs to a library that has no adapter here, such as
 * Prisma, the transaction ends when the `withTransaction()` call that opened it settles.
 *
 * Undocumented: a host's `_options.defaultTxOptions`.
 */
import type { ProviderAdapter } from './adapter.interface.js';
import { fieldOf } from './inspection.js';
import { hookClassOf } from './method-hooks.js';
import { markingCallbacks } from './transaction-callbacks.js';
import { transactionOf } from './transaction-of.js';

interface TransactionHost {
  readonly tx: unknown;
  isTransactionActive(): boolean;
}

export const NESTJS_CLS_HOST: ProviderAdapter = {
  members: ['withTransaction', 'isTransactionActive', 'tx'],
  attach(host) {
    hookClassOf(host, 'withTransaction', markCallback);
    return () => transactionOf(handleOf(host));
  },
};

const markCallback = markingCallbacks({ handleOf, transactionOf, isolationLevelOf });

function handleOf(self: unknown): unknown {
  const host = self as TransactionHost;
  return host.isTransactionActive() ? host.tx : undefined;
}

function isolationLevelOf(host: unknown, args: readonly unknown[]): unknown {
  const defaults = fieldOf(fieldOf(host, '_options'), 'defaultTxOptions');
  return [...args, defaults].map((options) => fieldOf(options, 'isolationLevel')).find((level) => level !== undefined);
}
