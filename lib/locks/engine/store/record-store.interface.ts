/** A string that is stored for a key, and outlives the key's lock. Jobs keep their last run in it. */
export interface StoredRecord {
  /** Orders the writes, for compare-and-set. The writer chooses the version, and the store does not increment it. */
  readonly version: number;
  readonly text: string;
}

export interface RecordReply {
  readonly record: StoredRecord | null;
  /** True if the record was removed, and `record` is the tombstone that `remove()` left. */
  readonly isRemoved: boolean;
  /** The current time on the store's clock, in ms since 1970. */
  readonly now: number;
  /**
   * The store has lost no write of this record since this time, on its own clock. A restart or a failover may have lost
   * earlier writes. Absent if the store has no such events.
   */
  readonly intactSince?: number | undefined;
}

export interface RecordWrite extends StoredRecord {
  readonly key: string;
  /** Milliseconds until the record expires. */
  readonly ttl: number;
  /** The version that the writer last read. The write fails if the store has a newer version. */
  readonly base: number;
  /** If true, writes a tombstone (see `remove()`) instead of a record. Never shortens an existing tombstone's life. */
  readonly staysRemoved?: boolean | undefined;
}

/** A write is `outdated` if the store has a greater version than its `base`. */
export type WriteOutcome = 'written' | 'outdated';

/** Keeps one record for each key. Like `LockStore`, it rejects with a `StoreFailure` if it fails for any reason. */
export interface RecordStore {
  read(key: string): Promise<RecordReply>;

  /** Compare-and-set: replaces a record whose version is `base` or smaller. A write may be repeated. */
  write(write: RecordWrite): Promise<WriteOutcome>;

  /**
   * Deletes the record, and resolves with whether there was one. It atomically leaves a *tombstone*: a copy with the
   * next version. While the key has no record, `read()` and `write()` use the tombstone. `scan()` does not find it.
   *
   * The tombstone expires at the time in the text's JSON field `keepUntil`, but no later than the record would have.
   *
   * @param defaultMs - if there is no `keepUntil`, the tombstone expires this long after the time in the field `tick`.
   */
  remove(key: string, defaultMs: number): Promise<boolean>;

  /** Finds the keys that have a record, in batches. A key may appear twice. */
  scan(): AsyncGenerator<readonly string[], void, undefined>;
}
