/*
 * `@nestjs-cls/transactional`, with any of its adapters. If `tx` belongs to a library that has no adapter here, the
 * transaction ends when the `withTransaction()` call that opened it settles.
 */
import type { Adapter } from '../adapter.interface.js';
import { runsCallback } from '../callback-marks.js';
import { link } from '../handles.js';
import { inheritsMethods } from '../inspection.js';
import { hookClassOf } from '../method-hooks.js';
import { transactionOf } from '../transaction-of.js';

interface TransactionHost {
  readonly tx: object;
  isTransactionActive(): boolean;
}

export const NESTJS_CLS: Adapter<TransactionHost> = {
  isClient: (value) => inheritsMethods(value, ['withTransaction', 'isTransactionActive']),
  hook: (host) => hookClassOf(host, 'withTransaction', withCallback),
  currentOf,
};

const withCallback = runsCallback({
  outerOf: (host: TransactionHost) => transactionOf(currentOf(host)),
  follow(_given, call) {
    const tx = currentOf(call.self as TransactionHost);
    return tx && (transactionOf(tx) ?? link(tx, call.openUncounted()));
  },
});

function currentOf(host: TransactionHost): object | undefined {
  return host.isTransactionActive() ? host.tx : undefined;
}
