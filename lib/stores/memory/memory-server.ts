import { hasRoom, permitsOf } from '../../engine/store/permits.js';
import { MemoryRecords } from './memory-records.js';

/** What is asked of a clock. */
export interface MemoryTime {
  /** Monotonic, in milliseconds. */
  now(): number;
  /** Milliseconds since the epoch. */
  epoch(): number;
}

/** A store that waits for keys. */
export interface MemorySubscriber {
  /** The key may be free for this store. */
  wake(key: string): void;
  /** The holders with this value have lost the key. */
  takeAway(key: string, value: string): void;
}

/** Its lease ends at `end`, on the monotonic clock. */
type Holder = { readonly value: string; readonly end: number; readonly isReleased?: boolean };

/** One key, with its holders and the stores that wait for it. */
export class MemoryLock {
  holders: readonly Holder[] = [];
  /** The stores that wait, in their order, and how many holders each of them accepts. */
  readonly queue = new Map<MemorySubscriber, number>();
  lastToken = 0;

  constructor(readonly key: string) {}

  /** What Redis would store: several holders are listed with the ends of their leases. */
  get value(): string {
    const [first] = this.holders;
    if (first === undefined || permitsOf(first.value) === 1) return first?.value ?? '';
    return this.holders.map(({ value, end }) => `${value} ${Math.ceil(end)}`).join(' ');
  }

  hasRoomFor(permits: number): boolean {
    const others = this.holders.map(({ value }) => permitsOf(value));
    return hasRoom(others, permits);
  }

  /** Whether the key holds `value`, or has room for it and for no store that waits longer. */
  isFreeFor(value: string, sleeper: MemorySubscriber | undefined): boolean {
    const [next = sleeper] = this.queue.keys();
    return this.endOf(value) !== undefined || (next === sleeper && this.hasRoomFor(permitsOf(value)));
  }

  /** When the lease with this value ends. */
  endOf(value: string): number | undefined {
    return this.holders.find((holder) => holder.value === value)?.end;
  }

  /** Adds a holder, or changes the end of its lease. */
  hold(value: string, end: number, isReleased = false): void {
    this.remove(value);
    this.holders = [...this.holders, { value, end, isReleased }];
  }

  remove(value: string): void {
    this.holders = this.holders.filter((holder) => holder.value !== value);
  }

  /** Wakes the store that has waited longest, because a lease ends at another time than it knows. */
  wakeFirst(): void {
    const [first] = this.queue.keys();
    first?.wake(this.key);
  }
}

/** With fewer keys than this, expired ones are not searched for. */
const FEW_KEYS = 1_000;

/** Copies of the package in one process find the same keys by this property of `globalThis`. */
const OF_PROCESS = Symbol.for('nestjs-redis-lock:memory');

/** The locks of one process: to its stores what a Redis server is to processes. */
export class MemoryServer {
  /** Whether it answers stores like a Redis that cannot be reached. */
  isDown = false;
  readonly records = new MemoryRecords();
  readonly #locks = new Map<string, MemoryLock>();
  readonly #sleepers = new Set<MemorySubscriber>();
  #sweepAt = FEW_KEYS;
  #lastToken = 0;

  constructor(private readonly clock: MemoryTime) {}

  /** The space that all services of this process share. `clock`: that of the first caller is used. */
  static ofProcess(clock: MemoryTime): MemoryServer {
    const shared = globalThis as unknown as Record<symbol, MemoryServer | undefined>;
    return (shared[OF_PROCESS] ??= new MemoryServer(clock));
  }

  /** Milliseconds since 1970. */
  get epoch(): number {
    return this.clock.epoch();
  }

  /** How many keys are stored. Some may have expired. */
  get size(): number {
    return this.#locks.size;
  }

  /** Runs a command on a key. Then wakes the next store that waits for it, if there is room for it. */
  run<T>(key: string, command: (lock: MemoryLock, now: number) => T): T {
    const now = this.clock.now();
    const lock = this.#locks.get(key) ?? new MemoryLock(key);
    lock.holders = lock.holders.filter(({ end }) => end > now);
    const reply = command(lock, now);
    const [next] = lock.queue;
    if (next !== undefined && lock.hasRoomFor(next[1])) next[0].wake(key);
    // Free keys leave nothing behind. Others may expire, so they are searched when their number has doubled.
    if (isUnused(lock, now)) this.#locks.delete(key);
    else this.#locks.set(key, lock);
    if (this.#locks.size >= this.#sweepAt) {
      for (const each of this.#locks.values()) if (isUnused(each, now)) this.#locks.delete(each.key);
      this.#sweepAt = Math.max(FEW_KEYS, 2 * this.#locks.size);
    }
    return reply;
  }

  /** Reserves fencing tokens, and returns the first. It is the time in microseconds, or the last token plus one. */
  mint(tokens: number, floor = 0): number {
    const first = Math.max(this.#lastToken + 1, floor, Math.floor(this.clock.epoch() * 1_000));
    this.#lastToken = first + tokens - 1;
    return first;
  }

  join(sleeper: MemorySubscriber): void {
    this.#sleepers.add(sleeper);
  }

  /** The store no longer waits for any key. */
  leave(sleeper: MemorySubscriber): void {
    this.#sleepers.delete(sleeper);
    for (const key of this.#locks.keys()) this.run(key, ({ queue }) => queue.delete(sleeper));
  }

  /** All keys that begin with `prefix`. Some may be free. */
  keys(prefix: string): string[] {
    return [...this.#locks.keys()].filter((key) => key.startsWith(prefix));
  }

  /** Takes the key away from its holders. Returns whether there was one. */
  free(key: string, onlyValue = ''): boolean {
    const former = this.run(key, (lock) => {
      const { value } = lock;
      if (onlyValue !== '' && value !== onlyValue) return '';

      lock.holders = [];
      return value;
    });
    if (former !== '') for (const sleeper of this.#sleepers) sleeper.takeAway(key, former);
    return former !== '';
  }
}

function isUnused({ holders, queue }: MemoryLock, now: number): boolean {
  return queue.size === 0 && holders.every(({ end }) => end <= now);
}
