import { AsyncLocalStorage } from 'node:async_hooks';
import type {
  Transaction,
  TransactionFinder,
  TransactionStart,
} from '../../../../lib/locks/engine/context/transaction.interface.js';

const callbacks = new AsyncLocalStorage<readonly Transaction[]>();
const starts = new AsyncLocalStorage<readonly TransactionStart[]>();

/** Finds transactions in the async context, as the hooks in database libraries do. */
export const SIMULATED_FINDER: TransactionFinder = {
  hasLibraries: true,
  around: () => callbacks.getStore()?.filter(({ isOpen }) => isOpen),
  starts: () => starts.getStore()?.filter(({ transaction }) => transaction.isOpen),
  named: () => undefined,
};

/** Runs `body` as the transaction's callback. */
export function runInside<T>(transaction: Transaction, body: () => T): T {
  return callbacks.run([...(SIMULATED_FINDER.around() ?? []), transaction], body);
}

/** Runs `body` as the code that follows the transaction's start. */
export function runAfterStart<T>(transaction: Transaction, body: () => T): T {
  return starts.run([...(SIMULATED_FINDER.starts() ?? []), { transaction }], body);
}
