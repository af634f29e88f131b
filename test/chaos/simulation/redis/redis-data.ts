import { createHash } from 'node:crypto';
import { StoreFailure } from '../../../../lib/locks/engine/store/lock-store.interface.js';

type Fields = Map<string, string>;

interface Entry {
  /** A string, a hash, or a sorted set with the score of each member. */
  readonly value: string | Fields;
  /** `Infinity` without an expiry. */
  expiresAt: number;
}

export interface RedisDataInit {
  /** The clock by which keys expire, in milliseconds. */
  readonly now: () => number;
  /** The time of day in microseconds. */
  readonly time: () => number;
  readonly isFull: () => boolean;
  /** The reply to `INFO`, whichever section is asked for. Undefined if the server refuses it. */
  readonly info: () => string | undefined;
  /** Returns how many clients have received the message. */
  readonly publish: (channel: string, message: string) => number;
}

const NONE: Fields = new Map();
const READS = new Set(['GET', 'HGET', 'INFO', 'PTTL', 'PUBLISH', 'SHA1HEX', 'TIME', 'ZCARD', 'ZRANGE', 'ZSCORE']);
/** When Redis is out of memory, it refuses these commands if they are a script's first write. */
const GROWS = new Set(['HSET', 'SET', 'ZADD']);

/** A Redis keyspace, with the commands that this package's scripts use. */
export class RedisData {
  readonly #entries = new Map<string, Entry>();

  constructor(private readonly init: RedisDataInit) {}

  /** Returns a function that runs the commands of one script. */
  begin(): (name: string, ...args: readonly (string | number)[]) => unknown {
    let hasWritten = false;
    return (name, ...args) => {
      if (GROWS.has(name) && !hasWritten && this.init.isFull())
        throw new StoreFailure('OOM', { transient: true, applied: 'unknown' });
      hasWritten ||= !READS.has(name);
      return this.#commands[name]?.(...args.map(String));
    };
  }

  names(): string[] {
    return [...this.#entries.keys()].filter((key) => this.#find(key) !== undefined);
  }

  text(key: string): string | undefined {
    return this.#find(key)?.value as string | undefined;
  }

  /** The members of a hash, or of a sorted set. */
  fields(key: string): ReadonlyMap<string, string> {
    return this.#fields(key);
  }

  /** The members of a sorted set, lowest score first. */
  sorted(key: string): [string, string][] {
    const all = [...this.#fields(key)];
    return all.sort(([one, score], [other, more]) => Number(score) - Number(more) || (one < other ? -1 : 1));
  }

  /** The milliseconds until the key expires. */
  left(key: string): number {
    return (this.#find(key)?.expiresAt ?? -Infinity) - this.init.now();
  }

  put(key: string, value: string, ttl: number): void {
    this.#entries.set(key, { value, expiresAt: this.init.now() + ttl });
  }

  delete(...keys: readonly string[]): number {
    return keys.filter((key) => this.#find(key) !== undefined && this.#entries.delete(key)).length;
  }

  clear(): void {
    this.#entries.clear();
  }

  /** Takes a snapshot, and returns a function that restores it. Keys keep their absolute expiry times. */
  save(): () => void {
    const saved = structuredClone(this.#entries);
    return () => {
      this.clear();
      for (const [key, entry] of structuredClone(saved)) this.#entries.set(key, entry);
    };
  }

  readonly #commands: Readonly<Record<string, (...args: readonly string[]) => unknown>> = {
    DEL: (...keys: readonly string[]) => this.delete(...keys),
    GET: (key: string) => this.text(key) ?? false,
    SET: (key: string, value: string, ...options: readonly string[]) => {
      const before = this.text(key) ?? false;
      if (options.includes(before === false ? 'XX' : 'NX')) return false;
      this.put(key, value, options.includes('PX') ? Number(options[options.indexOf('PX') + 1]) : Infinity);
      return options.includes('GET') ? before : { ok: 'OK' };
    },
    PTTL: (key: string) => (this.#find(key) === undefined ? -2 : this.left(key) === Infinity ? -1 : this.left(key)),
    PEXPIRE: (key: string, ms: string) => {
      const entry = this.#find(key);
      if (entry === undefined) return 0;
      entry.expiresAt = this.init.now() + Number(ms);
      return 1;
    },
    TIME: () => {
      const time = this.init.time();
      return [String(Math.floor(time / 1_000_000)), String(time % 1_000_000)];
    },
    SHA1HEX: (text: string) => createHash('sha1').update(text).digest('hex'),
    INFO: () => {
      const info = this.init.info();
      if (info === undefined) throw new StoreFailure('NOPERM', { transient: false, applied: 'no' });
      return info;
    },
    PUBLISH: (channel: string, message: string) => this.init.publish(channel, message),
    HGET: (key: string, field: string) => this.#fields(key).get(field) ?? false,
    HSET: (key: string, field: string, value: string) => this.#add(key, field, value),
    HDEL: (key: string, ...fields: readonly string[]) => this.#remove(key, fields),
    ZADD: (key: string, ...args: readonly string[]) => {
      const [member = '', score = ''] = args.slice(-2).reverse();
      const before = this.#fields(key).get(member);
      const isKept = args[0] === 'LT' && before !== undefined && Number(before) <= Number(score);
      return isKept ? 0 : this.#add(key, member, score);
    },
    ZCARD: (key: string) => this.#fields(key).size,
    ZRANGE: (key: string, from: string, to: string, withScores = '') =>
      this.sorted(key)
        .slice(Number(from), to === '-1' ? undefined : Number(to) + 1)
        .flatMap((member) => (withScores === '' ? member.slice(0, 1) : member)),
    ZREM: (key: string, ...members: readonly string[]) => this.#remove(key, members),
    ZSCORE: (key: string, member: string) => this.#fields(key).get(member) ?? false,
  };

  #find(key: string): Entry | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined || entry.expiresAt > this.init.now()) return entry;
    this.#entries.delete(key);
    return undefined;
  }

  #fields(key: string): Fields {
    return (this.#find(key)?.value as Fields | undefined) ?? NONE;
  }

  #add(key: string, field: string, value: string): number {
    if (this.#find(key) === undefined) this.#entries.set(key, { value: new Map(), expiresAt: Infinity });
    const fields = this.#fields(key);
    const before = fields.size;
    fields.set(field, value);
    return fields.size - before;
  }

  #remove(key: string, names: readonly string[]): number {
    const fields = this.#fields(key);
    const count = names.filter((name) => fields.delete(name)).length;
    if (fields.size === 0) this.#entries.delete(key);
    return count;
  }
}
