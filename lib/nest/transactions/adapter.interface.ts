/*
 * An adapter follows the transactions of one database library. No library is imported: its classes are recognised by
 * their public members. Each adapter's header lists the undocumented members that it relies on.
 */
import type { TrackedTransaction } from './tracked-transaction.js';

/** A library's class whose objects can stand for a transaction, such as a session. */
export interface HandleAdapter {
  /** The methods by which the class is recognised. */
  readonly methods: readonly string[];
  /** Returns the handle's transaction, which may have ended. Installs the hooks that report its end. May throw. */
  transactionOf(handle: object): TrackedTransaction | undefined;
}

/** Returns the transaction of the current async context, which may have ended. May throw. */
export type TransactionReader = () => TrackedTransaction | undefined;

/** A library's class that an app has as a provider, and that opens transactions. */
export interface ProviderAdapter {
  /** The members by which the class is recognised. */
  readonly members: readonly string[];
  /** Installs the hooks that see a transaction begin. May be called more than once, and may throw. */
  attach(provider: object): TransactionReader;
}
