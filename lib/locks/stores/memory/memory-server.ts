import { EXCLUSIVE, hasRoom, permitsOf } from '../../engine/store/permits.js';
import { MemoryRecords } from './memory-records.js';

/** The part of a clock that the server needs. */
export interface MemoryTime {
  /** Monotonic, in milliseconds. */
  now(): number;
  /** Milliseconds since the epoch. */
  epoch(): number;
}

/** The callbacks through which the server notifies a store. */
export interface MemorySubscriber {
  /** Called when the store should try to acquire the key again. */
  wake(key: string): void;
  /** Called when the holders with this value were force-released. */
  takeAway(key: string, value: string): void;
}

interface Holder {
  readonly value: string;
  /** When the holder's lease ends, on the monotonic clock. */
  readonly end: number;
  /** Whether the holder has released the lock before its `minHold` was over. The key then stays taken until `end`. */
  readonly isReleased?: boolean;
}

/** One key, with its holders and the stores that wait for it. */
export class MemoryLock {
  holders: readonly Holder[] = [];
  /** The waiting stores in order of arrival, each with the permits that it wants. */
  readonly queue = new Map<MemorySubscriber, number>();
  lastToken = 0;

  constructor(readonly key: string) {}

  /** The value that Redis would store. For a shared lock, it lists each holder with the end of its lease. */
  get value(): string {
    const [first] = this.holders;
    if (first === undefined) return '';
    if (permitsOf(first.value) === EXCLUSIVE) return first.value;

    return this.holders.map(({ value, end }) => `${value} ${Math.ceil(end)}`).join(' ');
  }

  hasRoomFor(permits: number): boolean {
    const others = this.holders.map(({ value }) => permitsOf(value));
    return hasRoom(others, permits);
  }

  /** Whether the key holds `value` already, or has room for it while no other store is ahead in the queue. */
  isFreeFor(value: string, subscriber: MemorySubscriber | undefined): boolean {
    if (this.endOf(value) !== undefined) return true;

    const [first] = this.queue.keys();
    const isNext = first === undefined || first === subscriber;
    return isNext && this.hasRoomFor(permitsOf(value));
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

  /** Wakes the store that has waited longest, so that it learns the new end of a lease. */
  wakeFirst(): void {
    const [first] = this.queue.keys();
    first?.wake(this.key);
  }
}

/** Commands only trigger a sweep for expired keys once there are this many keys. */
const MIN_SWEEP_SIZE = 1_000;

/**
 * The `globalThis` property through which all copies of this package in a process share one server. They may have
 * different versions, so add a format number when a public member of `MemoryServer` or `MemoryRecords` changes.
 */
const SHARED_SERVER = Symbol.for('nestjs-redis-lock:memory');

/** Plays the part of Redis for the memory stores of one process. Commands run synchronously, so each is atomic. */
export class MemoryServer {
  /** Lets tests simulate an outage: while it is set, every command of a store fails. */
  isDown = false;
  readonly records = new MemoryRecords();
  readonly #locks = new Map<string, MemoryLock>();
  readonly #subscribers = new Set<MemorySubscriber>();
  #sweepAt = MIN_SWEEP_SIZE;
  #lastToken = 0;

  constructor(private readonly clock: MemoryTime) {}

  /** The server that all services of this process share. It keeps the clock of the first caller. */
  static ofProcess(clock: MemoryTime): MemoryServer {
    const shared = globalThis as unknown as Record<symbol, MemoryServer | undefined>;
    return (shared[SHARED_SERVER] ??= new MemoryServer(clock));
  }

  /** Milliseconds since 1970. */
  get epoch(): number {
    return this.clock.epoch();
  }

  /** How many keys are stored. Some may have expired. */
  get size(): number {
    return this.#locks.size;
  }

  /** Runs a command on a key. Then wakes the first waiting store, if the lock has room for that store. */
  run<T>(key: string, command: (lock: MemoryLock, now: number) => T): T {
    const now = this.clock.now();
    const lock = this.#locks.get(key) ?? new MemoryLock(key);
    lock.holders = lock.holders.filter(({ end }) => end > now);

    const reply = command(lock, now);

    const [next] = lock.queue;
    if (next !== undefined) {
      const [subscriber, permits] = next;
      if (lock.hasRoomFor(permits)) subscriber.wake(key);
    }

    if (isUnused(lock, now)) this.#locks.delete(key);
    else this.#locks.set(key, lock);
    if (this.#locks.size >= this.#sweepAt) this.#sweep(now);

    return reply;
  }

  /** Issues a range of fencing tokens. Returns the first: the greatest of the time in µs, `minToken` and last + 1. */
  mint(tokens: number, minToken = 0): number {
    const first = Math.max(this.#lastToken + 1, minToken, Math.floor(this.clock.epoch() * 1_000));
    this.#lastToken = first + tokens - 1;
    return first;
  }

  /** Subscribes a store to forced releases. */
  join(subscriber: MemorySubscriber): void {
    this.#subscribers.add(subscriber);
  }

  /** Unsubscribes a store, and removes it from all queues. */
  leave(subscriber: MemorySubscriber): void {
    this.#subscribers.delete(subscriber);
    for (const key of this.#locks.keys()) this.run(key, ({ queue }) => queue.delete(subscriber));
  }

  /** All keys that begin with `prefix`. Some may be free. */
  keys(prefix: string): string[] {
    return [...this.#locks.keys()].filter((key) => key.startsWith(prefix));
  }

  /** Force-releases the key, unless `onlyValue` is set and does not match. Returns whether a lock was released. */
  free(key: string, onlyValue = ''): boolean {
    const formerValue = this.run(key, (lock) => {
      const { value } = lock;
      if (onlyValue !== '' && value !== onlyValue) return '';

      lock.holders = [];
      return value;
    });
    if (formerValue === '') return false;

    for (const subscriber of this.#subscribers) subscriber.takeAway(key, formerValue);
    return true;
  }

  /** Removes expired keys. It runs when the number of keys has doubled, so a command takes constant time on average. */
  #sweep(now: number): void {
    for (const lock of this.#locks.values()) {
      if (isUnused(lock, now)) this.#locks.delete(lock.key);
    }
    this.#sweepAt = Math.max(MIN_SWEEP_SIZE, 2 * this.#locks.size);
  }
}

function isUnused({ holders, queue }: MemoryLock, now: number): boolean {
  return queue.size === 0 && holders.every(({ end }) => end <= now);
}
