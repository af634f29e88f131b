import type { TrackedTransaction } from './tracked-transaction.js';

/**
 * Names the methods of one database library. No library is imported: its objects are recognised by their members. Each
 * adapter's header lists the undocumented members that it relies on.
 *
 * A *client* opens transactions, such as a `DataSource` or a pool. A *handle* runs queries in one, such as a `tx` or a
 * session. An adapter builds its hooks from three parts, which have all the logic:
 *
 * - callback-marks.ts, for a method that runs a callback in a transaction
 * - start-marks.ts, for the methods with which an app opens a transaction by hand
 * - handles.ts, for a handle's queries, its commit and its end
 *
 * Any member may throw, because a value may be a mock, or of an unrelated class with the same method names.
 */
export interface Adapter<Client = any, Handle = any> {
  /** Is asked about each provider and its fields, so it must not run a getter. */
  isClient(value: object): boolean;
  /** Hooks the client's class, and so all clients of that class. May be called more than once. */
  hook(client: Client): void;
  /** Returns the handle that the library itself has stored in the async context. */
  currentOf?(client: Client): unknown;

  /** Is asked once for each class, and for each function. Only needed with `follow()`. */
  isHandle?(value: object): boolean;
  /** True for a handle that looks like a client, and that can only be followed if a hook has seen its start. */
  isUnseenHandle?(client: Client): boolean;
  /** Returns the open transaction of a handle, even if no hook has seen its start. */
  follow?(handle: Handle): TrackedTransaction | undefined;
}
