import { CommitGuard } from '../../engine/calls/transactions/commit-guard.js';
import type { Transaction } from '../../engine/context/transaction.interface.js';
import { tryRead } from './inspection.js';
import { isControl, isolationLevelIn } from './statements.js';

/**
 * Matches the spellings of all libraries, such as `REPEATABLE READ` and Prisma's `RepeatableRead`. Under
 * `SERIALIZABLE`, the database itself prevents a write that is based on old data.
 */
const SNAPSHOT_LEVEL = /^(?:repeatable|snapshot)/iu;
/** The databases whose transactions read from a snapshot by default. */
const SNAPSHOT_DIALECT = /mysql|maria|mongo/iu;

/** Watches for an end that no method of the library reports. It may call `end` at once, and may return how to stop. */
export type EndWatch = (end: () => void) => (() => void) | undefined;

/** What is known about one transaction. The hooks of its library update it. */
export class TrackedTransaction implements Transaction {
  /** Sources of writes that no hook counts. Each returns whether there may be such a write now. */
  readonly uncountedWrites = new Map<unknown, () => boolean>();
  readonly commitGuard = new CommitGuard(this);

  #queries = 0;
  /** `undefined` while the level is unknown, as when no hook has seen the start. No lock is refused then. */
  #usesSnapshot: boolean | undefined;
  readonly #queryListeners: (() => void)[] = [];
  #wasRefused = false;
  /** `undefined` once the transaction has ended. */
  #endListeners: (() => void)[] | undefined = [];
  /** `undefined` once they run. */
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
   * A database takes its snapshot at the first query. InnoDB may wait for the first read, but a write counts here too.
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

  /** Performance: the watch only starts once a lock depends on the end. */
  endWith(watch: EndWatch): this {
    if (this.#waitingWatches !== undefined) this.#waitingWatches.push(watch);
    else if (this.isOpen) this.#run(watch);
    return this;
  }

  #run(watch: EndWatch): void {
    const stop = tryRead(() => watch(() => this.end()));
    if (typeof stop === 'function') this.onEnd(stop);
  }

  /**
   * Records the level with which the transaction has begun. Anything but a string stands for the database's default.
   */
  noteLevel(level: unknown): this {
    if (typeof level === 'string') this.#usesSnapshot = SNAPSHOT_LEVEL.test(level);
    else this.#usesSnapshot ??= typeof this.dialect === 'string' && SNAPSHOT_DIALECT.test(this.dialect);
    return this;
  }

  /**
   * Call it before the statement is sent. A statement whose text is unknown counts as a query.
   *
   * @throws {RedisLockOptionsError} if a lock refuses the query, which must then not be sent.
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

  /** True once a lock has refused the commit. */
  get wasRefused(): boolean {
    return this.#wasRefused;
  }

  /** Call it just before the commit. If it returns an error, roll back instead, and fail with that error. */
  refuseCommit(): Error | undefined {
    const refusal = this.isOpen ? this.commitGuard.refusal() : undefined;
    this.#wasRefused ||= refusal !== undefined;
    return refusal;
  }

  /** May be called more than once. */
  end(): void {
    const listeners = this.#endListeners ?? [];
    this.#endListeners = undefined;
    this.commitGuard.clear();
    for (const listener of listeners) listener();
  }
}
