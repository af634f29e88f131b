import { CommitGuard } from '../../locks/engine/calls/transactions/commit-guard.js';
import type { Transaction } from '../../locks/engine/context/transaction.interface.js';
import { tryRead } from './inspection.js';
import { isControl, isolationLevelIn } from './statements.js';

/**
 * The isolation levels that read from a snapshot, in each library's spelling, such as `REPEATABLE READ` and Prisma's
 * `RepeatableRead`. `SERIALIZABLE` is left out, because there the database itself rejects a write based on old data.
 */
const SNAPSHOT_LEVEL = /^(?:repeatable|snapshot)/iu;
/** The databases whose transactions read from a snapshot by default. */
const SNAPSHOT_DIALECT = /mysql|maria|mongo/iu;

/**
 * Watches for an end of the transaction that the library's methods do not report, such as a closed connection. It calls
 * `end` then, possibly at once. It may return a function that stops the watch.
 */
export type EndWatch = (end: () => void) => (() => void) | undefined;

/** What is known about one transaction. The hooks of its library update it. */
export class TrackedTransaction implements Transaction {
  /**
   * Checks for writes that `queries` does not count, such as an ORM's unflushed changes. Each function returns true if
   * there may be such a write now.
   */
  readonly uncountedWrites = new Map<unknown, () => boolean>();
  readonly commitGuard = new CommitGuard(this);

  #queries = 0;
  /**
   * Whether the transaction reads from a snapshot. `undefined` while its isolation level is unknown, as when no hook
   * has seen it start. In that case, no lock is refused because of an old snapshot.
   */
  #usesSnapshot: boolean | undefined;
  readonly #queryListeners: (() => void)[] = [];
  #wasRefused = false;
  /** `undefined` once the transaction has ended. */
  #endListeners: (() => void)[] | undefined = [];
  /** The watches from `endWith()` that have not started yet. `undefined` once `onEnd()` has started them. */
  #waitingWatches: EndWatch[] | undefined = [];

  /** @param dialect - the library's name for the database. */
  constructor(private readonly dialect?: unknown) {}

  get queries(): number {
    return this.#queries;
  }

  get mayHaveUncountedWrites(): boolean {
    return this.uncountedWrites.values().some((mayHaveWrites) => tryRead(mayHaveWrites) ?? true);
  }

  /**
   * True if the transaction has taken its snapshot, which a database does at the first query. InnoDB may wait until the
   * first read, but this assumes that a write takes the snapshot too.
   */
  get hasSnapshot(): boolean {
    return this.#usesSnapshot === true && this.#queries > 0;
  }

  get isOpen(): boolean {
    return this.#endListeners !== undefined;
  }

  onQuery(listener: () => void): void {
    this.#queryListeners.push(listener);
  }

  onEnd(listener: () => void): void {
    if (this.#endListeners === undefined) {
      listener();
      return;
    }
    this.#endListeners.push(listener);

    const watches = this.#waitingWatches ?? [];
    this.#waitingWatches = undefined;
    for (const watch of watches) this.endWith(watch);
  }

  /**
   * Ends this transaction when `watch` reports its end. Performance: the watch only starts with the first `onEnd()`
   * listener, which means that a lock is waiting for the end.
   */
  endWith(watch: EndWatch): this {
    if (this.#waitingWatches !== undefined) this.#waitingWatches.push(watch);
    else if (this.isOpen) this.#run(watch);
    return this;
  }

  #run(watch: EndWatch): void {
    const stop = tryRead(() => watch(() => this.end()));
    if (typeof stop === 'function') this.onEnd(stop);
  }

  /** Records the transaction's isolation level. If `level` is not a string, the database's default is assumed. */
  noteLevel(level: unknown): this {
    if (typeof level === 'string') this.#usesSnapshot = SNAPSHOT_LEVEL.test(level);
    else this.#usesSnapshot ??= typeof this.dialect === 'string' && SNAPSHOT_DIALECT.test(this.dialect);
    return this;
  }

  /**
   * Counts a statement as a query, unless it only controls the transaction. Call this before the statement is sent. A
   * statement whose text is unknown counts as a query.
   *
   * @throws {RedisLockOptionsError} if a lock's `onQuery()` listener does not allow the query. Do not send it then.
   */
  noteStatement(sql?: unknown): void {
    if (!this.isOpen) return;

    if (isControl(sql)) {
      const level = isolationLevelIn(sql);
      if (level !== undefined) this.noteLevel(level);
      return;
    }
    for (const listener of this.#queryListeners) listener();
    this.commitGuard.onQuery();
    this.#queries += 1;
  }

  /** True once `refuseCommit()` has returned an error, because a lock was lost. */
  get wasRefused(): boolean {
    return this.#wasRefused;
  }

  /** Call it just before the commit. If it returns an error, roll back instead, and fail with that error. */
  refuseCommit(): Error | undefined {
    const refusal = this.isOpen ? this.commitGuard.refusal() : undefined;
    this.#wasRefused ||= refusal !== undefined;
    return refusal;
  }

  /** Marks the transaction as ended, and calls the `onEnd()` listeners. May be called more than once. */
  end(): void {
    const listeners = this.#endListeners ?? [];
    this.#endListeners = undefined;
    this.commitGuard.clear();
    for (const listener of listeners) listener();
  }
}
