import type {
  RecordReply,
  RecordWrite,
  StoredRecord,
  WriteOutcome,
} from '../../engine/store/record-store.interface.js';

/** Writes only trigger a sweep for expired records once there are this many records. */
const MIN_SWEEP_SIZE = 1_000;

interface RecordEntry extends StoredRecord {
  readonly expiresAt: number;
  readonly isRemoved: boolean;
}

/** Stores the job records for the in-memory store. All times are milliseconds since 1970. */
export class MemoryRecords {
  readonly #records = new Map<string, RecordEntry>();
  #sweepAt = MIN_SWEEP_SIZE;

  read(key: string, now: number): RecordReply {
    const stored = this.#find(key, now);
    if (stored === undefined) return { record: null, isRemoved: false, now };

    const { version, text, isRemoved } = stored;
    return { record: { version, text }, isRemoved, now };
  }

  write({ key, version, text, ttl, base, staysRemoved = false }: RecordWrite, now: number): WriteOutcome {
    const stored = this.#find(key, now);
    if (stored?.version === version && stored.text === text) return 'written';
    if ((stored?.version ?? 0) > base) return 'outdated';

    const expiresAt = Math.max(now + ttl, staysRemoved && stored?.isRemoved === true ? stored.expiresAt : 0);
    this.#records.set(key, { version, text, expiresAt, isRemoved: staysRemoved });
    if (this.#records.size >= this.#sweepAt) this.#sweep(now);
    return 'written';
  }

  remove(key: string, defaultMs: number, now: number): boolean {
    const stored = this.#find(key, now);
    if (stored === undefined || stored.isRemoved) return false;

    const expiresAt = Math.min(keepUntilOf(stored, defaultMs), stored.expiresAt);
    if (expiresAt > now) this.#records.set(key, { ...stored, version: stored.version + 1, expiresAt, isRemoved: true });
    else this.#records.delete(key);
    return true;
  }

  /** Returns the keys that begin with `prefix` and have a record that was not removed. */
  keys(prefix: string, now: number): string[] {
    this.#sweep(now);
    return [...this.#records]
      .filter(([key, { isRemoved }]) => !isRemoved && key.startsWith(prefix))
      .map(([key]) => key);
  }

  #find(key: string, now: number): RecordEntry | undefined {
    const stored = this.#records.get(key);
    return stored !== undefined && stored.expiresAt > now ? stored : undefined;
  }

  /** Deletes expired records. Writes only call this when the count has doubled, so they average constant time. */
  #sweep(now: number): void {
    for (const [key, { expiresAt }] of this.#records) {
      if (expiresAt <= now) this.#records.delete(key);
    }
    this.#sweepAt = Math.max(MIN_SWEEP_SIZE, 2 * this.#records.size);
  }
}

function keepUntilOf({ text }: StoredRecord, defaultMs: number): number {
  const tick = /"tick":(\d+)/u.exec(text)?.[1] ?? -Infinity;
  return Number(/"keepUntil":(\d+)/u.exec(text)?.[1] ?? Number(tick) + defaultMs);
}
