/*
 * The MongoDB driver, whose sessions Mongoose also uses. A session may be used for one transaction after another.
 *
 * Undocumented: a session's `transaction.isStarting`.
 */
import type { HandleAdapter } from './adapter.interface.js';
import { tryRead } from './inspection.js';
import { after, before, hookObject } from './method-hooks.js';
import { TrackedTransaction } from './tracked-transaction.js';

interface ClientSession {
  /** `isStarting` is true until the transaction's first command. */
  readonly transaction?: { readonly isStarting?: boolean };
  /** True until the server has answered the commit or abort, or that command has failed. */
  inTransaction(): boolean;
}

/** Every MongoDB transaction reads from a snapshot, which its first command takes. */
class MongoTransaction extends TrackedTransaction {
  constructor(private readonly session: ClientSession) {
    super({ isCounted: false });
  }

  override get hasSnapshot(): boolean {
    return tryRead(() => this.session.transaction?.isStarting) !== true;
  }
}

const latest = new WeakMap<ClientSession, TrackedTransaction>();

export const MONGODB_SESSION: HandleAdapter = {
  methods: ['inTransaction', 'startTransaction', 'commitTransaction', 'abortTransaction', 'endSession'],
  transactionOf: (handle) => transactionOf(handle as ClientSession),
};

function transactionOf(session: ClientSession): TrackedTransaction | undefined {
  if (!session.inTransaction()) return undefined;

  const known = latest.get(session);
  if (known?.isOpen === true) return known;

  if (known === undefined) hookSession(session);
  const transaction = new MongoTransaction(session);
  latest.set(session, transaction);
  return transaction;
}

function hookSession(session: ClientSession): void {
  const endIfOver = (): void => {
    if (!session.inTransaction()) latest.get(session)?.end();
  };
  for (const name of ['commitTransaction', 'abortTransaction', 'endSession']) {
    hookObject(session, name, after(endIfOver));
  }
  // If the session was first seen during its commit, that call has no hook.
  hookObject(session, 'startTransaction', before(endIfOver));
}
