import type { Transaction } from '../../engine/context/transaction.interface.js';

/** Matches the spellings of all libraries, such as `REPEATABLE READ` and Prisma's `RepeatableRead`. */
const SNAPSHOT_LEVEL = /^(?:repeatable|snapshot)/iu;
/** The databases whose default level is REPEATABLE READ. */
const SNAPSHOT_DIALECT = /mysql|mariadb/iu;

export interface TransactionTraits {
  /** Whether the adapter calls `countQuery()` for every query. */
  readonly isCounted: boolean;
  /** The library's name for the database. */
  readonly dialect?: unknown;
  /** The level that the app has asked for, if the adapter can see one. */
  readonly isolationLevel?: unknown;
}

/** What is known about one transaction. An adapter creates it, and updates it from its hooks. */
export class TrackedTransaction implements Transaction {
  readonly #dialect: unknown;
  #isolationLevel: unknown;
  #queries: number;
  /** `undefined` if the transaction was found after its start, so that it may have run queries before. */
  #queriesAtStart: number | undefined;
  /** `undefined` once the transaction has ended. */
  #listeners: (() => void)[] | undefined = [];

  constructor({ isCounted, dialect, isolationLevel }: TransactionTraits) {
    this.#queries = isCounted ? 0 : NaN;
    this.#dialect = dialect;
    this.#isolationLevel = isolationLevel;
  }

  get queries(): number {
    return this.#queries;
  }

  /** A database takes its snapshot at the first query, not at the start of the transaction. */
  get hasSnapshot(): boolean {
    if (this.#queries === this.#queriesAtStart) return false;

    if (typeof this.#isolationLevel === 'string') return SNAPSHOT_LEVEL.test(this.#isolationLevel);
    return typeof this.#dialect === 'string' && SNAPSHOT_DIALECT.test(this.#dialect);
  }

  get isOpen(): boolean {
    return this.#listeners !== undefined;
  }

  onEnd(listener: () => void): void {
    if (this.#listeners === undefined) listener();
    else this.#listeners.push(listener);
  }

  /** Records that the transaction has just begun. If one library wraps another, the inner one calls first and wins. */
  noteStart(isolationLevel: unknown): void {
    if (this.#queriesAtStart !== undefined) return;

    this.#queriesAtStart = this.#queries;
    this.#isolationLevel ??= isolationLevel;
  }

  countQuery(): void {
    this.#queries += 1;
  }

  /** May be called more than once. */
  end(): void {
    const listeners = this.#listeners ?? [];
    this.#listeners = undefined;
    for (const listener of listeners) listener();
  }
}
