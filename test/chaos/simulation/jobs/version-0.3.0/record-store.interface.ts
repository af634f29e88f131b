/** A text that outlives the lock on its key. Jobs keep their last run in it. */
export interface StoredRecord {
  /** Orders the writes. It is derived from the writer's fencing token. */
  readonly version: number;
  readonly text: string;
}

export interface RecordReply {
  readonly record: StoredRecord | null;
  /** The time of the store, in milliseconds since 1970. */
  readonly now: number;
}

export interface RecordWrite extends StoredRecord {
  readonly key: string;
  /** Milliseconds until the record expires. */
  readonly ttl: number;
  /** The write is rejected while the store's clock is before this time, in milliseconds since 1970. */
  readonly notBefore: number;
}

/** A write is `outdated` if the store has a greater version, and `early` if its clock is before `notBefore`. */
export type WriteOutcome = 'written' | 'outdated' | 'early';

/** Keeps one record for each key. Like `LockStore`, it rejects with a `StoreFailure` if it does not work. */
export interface RecordStore {
  read(key: string): Promise<RecordReply>;

  /** Replaces a record with the same or a smaller version, so a write may be repeated. */
  write(write: RecordWrite): Promise<WriteOutcome>;

  /** Finds the keys that have a record, in batches. A key may appear twice. */
  scan(): AsyncGenerator<readonly string[], void, undefined>;
}
