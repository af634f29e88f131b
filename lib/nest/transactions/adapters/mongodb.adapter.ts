/*
 * Mongoose and the MongoDB driver. A transaction belongs to a session, and always reads from a snapshot.
 *
 * Undocumented: a session's `client` and `transaction.isStarting`, that the driver reads its `isPinned` before each
 * operation, and the `explicit` option.
 */
import { hide } from '../../../api/errors/redis-lock.error.js';
import { nativeClock } from '../../../util/time/clock.js';
import type { ApplyTrap } from '../../framework/reflection/replacement.js';
import type { Adapter } from '../adapter.interface.js';
import { runsCallback } from '../callback-marks.js';
import { commits, ends, link, openTransactionOf, rollsBack, wasHandle, type HandleHook } from '../handles.js';
import { fieldOf, inheritsMethods } from '../inspection.js';
import { before, hookClassOf } from '../method-hooks.js';
import { connects, startsByHand } from '../start-marks.js';
import { TrackedTransaction, type EndWatch } from '../tracked-transaction.js';

/** A `MongoClient`, or a Mongoose connection. */
interface Client {
  getClient?(): Client | undefined;
  startSession(options: object): unknown;
}

interface Session {
  readonly id: { readonly id: unknown };
  readonly client: {
    db(name: 'admin'): { aggregate(stages: object[], options: object): { toArray(): Promise<unknown[]> } };
  };
  /** `isStarting` is true until the server has answered the transaction's first command. */
  readonly transaction: { readonly isStarting?: boolean };
  /** True if the transaction runs through a router or a load balancer. */
  readonly isPinned?: boolean;
  inTransaction(): boolean;
  abortTransaction(): Promise<void>;
  endSession(): Promise<void>;
}

/**
 * While a lock stays held for an open transaction, this is how often to ask the server whether that transaction still
 * exists. By default, the server aborts a transaction after a minute (see `abortOf()`).
 */
const POLL_MS = 5_000;

export const MONGODB: Adapter<Client, Session> = {
  isClient: (value) => ['getClient', 'withSession'].some((name) => inheritsMethods(value, ['startSession', name])),
  hook(connection) {
    hookClassOf(connection, 'startSession', startsSession);

    // A Mongoose connection that has not been opened has no client yet.
    const client = connection.getClient === undefined ? connection : connection.getClient();
    if (client === undefined) return;

    hookClassOf(client, 'startSession', startsSession);
    // The app may already have a session, so hook the session class now, through a throwaway session. That costs no
    // round trip, because an unused session never reaches the server.
    const session = client.startSession({ explicit: false }) as Session;
    hookSessionClass(session);
    void session.endSession();
  },
  isHandle: (value) =>
    inheritsMethods(value, ['inTransaction', 'startTransaction', 'commitTransaction', 'abortTransaction']),
  follow,
};

function hookSessionClass(session: Session): void {
  hookClassOf(session, 'startTransaction', byHand);
  hookClassOf(session, 'withTransaction', withCallback);
}

const connectsSession = connects(hookSessionClass);

/**
 * The hook for `startSession()`. It ignores the implicit sessions that the driver starts for each operation without a
 * session, because the app cannot open a transaction on those.
 */
const startsSession: ApplyTrap = (start, client, args) =>
  fieldOf(args[0], 'explicit') === false
    ? (Reflect.apply(start, client, args) as unknown)
    : connectsSession(start, client, args);

const byHand = startsByHand({ follow });
const withCallback = runsCallback({ follow: (_given, { self }) => follow(self as Session) });

/** The sessions that are committing or aborting. The command that they send for that does not count as a query. */
const finishing = new WeakSet<Session>();

const finishes: HandleHook = (session: Session) => (method, self, args) => {
  finishing.add(session);
  return Reflect.apply(method, self, args) as unknown;
};

/** True for the error after which the driver or the app retries the commit. The transaction may then still succeed. */
const isUnknownResult = (error: unknown): boolean =>
  (error as { hasErrorLabel?(label: string): boolean } | undefined)?.hasErrorLabel?.(
    'UnknownTransactionCommitResult',
  ) === true;

/**
 * The hook for `commitTransaction()`. A lost lock can only refuse the first attempt: when a commit is retried, the
 * earlier attempt may already have succeeded.
 */
const commitsOnce = commits(
  (session: Session, refusal) => {
    // The retry loop in MongoDB's manual calls `hasErrorLabel()` on any error from a commit, so ours needs it too.
    hide(refusal, { hasErrorLabel: () => false });
    return session.abortTransaction();
  },
  (session: Session) => !finishing.has(session),
);

const SESSION_HOOKS = {
  commitTransaction: [finishes, ends((_session, error) => !isUnknownResult(error)), commitsOnce],
  abortTransaction: [finishes, ends(), rollsBack],
  endSession: ends(),
  // A new transaction starts, so end the previous one if it is still tracked as open. That happens if the app gave up
  // on a commit with an unknown result, or if the commit began before the session was hooked.
  startTransaction: (session: Session) => before(() => session.inTransaction() || openTransactionOf(session)?.end()),
};

function follow(session: Session): TrackedTransaction | undefined {
  const known = openTransactionOf(session);
  if (known !== undefined || !session.inTransaction()) return known;

  const transaction = new TrackedTransaction('mongodb').noteLevel(undefined);
  if (session.transaction.isStarting !== true) transaction.noteStatement();
  transaction.endWith(abortOf(session, transaction));

  if (!('isPinned' in session)) transaction.uncountedWrites.set(session, () => true);
  else if (!wasHandle(session)) countOperations(session);
  finishing.delete(session);
  return link(session, transaction, SESSION_HOOKS);
}

/**
 * Counts the session's queries with a getter on `isPinned`, which the driver reads before each operation. No method can
 * serve for that, because the app itself also calls each method that an operation calls. If the getter throws, the
 * operation fails without being sent.
 */
function countOperations(session: Session): void {
  const get = (): boolean => {
    if (!finishing.has(session)) openTransactionOf(session)?.noteStatement();
    return isPinned(session);
  };
  Object.defineProperty(session, 'isPinned', { get, configurable: true });
}

function isPinned(session: Session): boolean {
  return Reflect.get(Reflect.getPrototypeOf(session) as object, 'isPinned', session) === true;
}

/**
 * Polls the server to notice when it has aborted the transaction. MongoDB does that after
 * `transactionLifetimeLimitSeconds`, without notifying the client.
 *
 * `$currentOp` lists a user's own transactions without any privilege. Behind a router, the list may come from another
 * server and proves nothing, so a pinned session is never checked.
 */
function abortOf(session: Session, transaction: TrackedTransaction): EndWatch {
  const isGone = async (): Promise<boolean> => {
    if (session.transaction.isStarting === true || isPinned(session)) return false;

    const stages = [
      { $currentOp: { allUsers: false, idleSessions: true } },
      { $match: { 'lsid.id': session.id.id, transaction: { $exists: true } } },
    ];
    return (await session.client.db('admin').aggregate(stages, { readPreference: 'primary' }).toArray()).length === 0;
  };

  return (end) => {
    let timer: unknown;
    // `$currentOp` is not atomic, so it can miss a transaction that is just switching between idle and active. So the
    // transaction only counts as ended if two polls in a row miss it.
    const poll = async (wasGone: boolean): Promise<void> => {
      const queries = transaction.queries;
      const isGoneNow = (await isGone().catch(() => false)) && transaction.queries === queries;
      if (isGoneNow && wasGone) end();
      else if (transaction.isOpen) schedule(isGoneNow);
    };
    const schedule = (wasGone: boolean): void => {
      timer = nativeClock.setTimer(POLL_MS, () => void poll(wasGone), 'background');
    };
    schedule(false);
    return () => nativeClock.clearTimer(timer);
  };
}
