import type { TrackedTransaction } from './tracked-transaction.js';

/**
 * Tells this package how to follow the transactions of one database library. No library is imported: its objects are
 * recognised by their members. Each adapter's header lists the undocumented members that it relies on.
 *
 * A *client* is an object that opens transactions, such as a `DataSource` or a pool. A *handle* is an object that runs
 * queries in a transaction, such as a `tx` or a session. An adapter only picks the methods to hook. The hooks
 * themselves are shared:
 *
 * | The method                               | Its hook                              | From              |
 * |------------------------------------------|---------------------------------------|-------------------|
 * | a client's, which runs a callback        | `runsCallback()`                      | callback-marks.ts |
 * | a client's, which opens one by hand      | `startsByHand()`                      | start-marks.ts    |
 * | a handle's, which sends a query          | `sends()`                             | handles.ts        |
 * | a handle's commit                        | `[ends(), commits(howToRollBack)]`    | handles.ts        |
 * | a handle's rollback                      | `[ends(), rollsBack]`                 | handles.ts        |
 *
 * The first two call the adapter with the new handle. The adapter then calls `link()` with that handle, its transaction
 * and the other three hooks. Hook each way to send a query: a transaction only keeps a lock whose work has sent one.
 *
 * Any member may throw, because a value may be a mock, or of an unrelated class with the same method names.
 */
export interface Adapter<Client = any, Handle = any> {
  /**
   * True if `value` is a client of this library. It is called for each provider and each of its fields, so it must not
   * run their getters.
   */
  isClient(value: object): boolean;
  /** Hooks the client's class, and so all clients of that class. May be called more than once. */
  hook(client: Client): void;
  /** Returns the handle that the library itself has stored in the async context. */
  currentOf?(client: Client): unknown;

  /**
   * True if `value` is a handle of this library. The result is cached for each class, but not for functions. Only
   * needed if the adapter has `follow()`.
   */
  isHandle?(value: object): boolean;
  /**
   * True if an object that passes `isClient()` is really a handle, such as Prisma's `tx`. The transaction of such a
   * handle can only be followed if a hook saw it start.
   */
  isUnseenHandle?(client: Client): boolean;
  /** Returns the open transaction of a handle, even if no hook has seen its start. */
  follow?(handle: Handle): TrackedTransaction | undefined;
}
