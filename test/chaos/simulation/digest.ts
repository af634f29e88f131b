import { createHash } from 'node:crypto';
import { ValueGenerator } from '../../../lib/locks/engine/lease/value-generator.js';
import { QuorumWatcher } from './quorum/quorum-watcher.js';
import { SimulatedRedis } from './redis/simulated-redis.js';
import { BaseWatcher } from './watchers/base-watcher.js';
import { Watcher } from './watchers/watcher.js';

/** The part of an owner token that differs from run to run: host, process and engine. */
const ENGINE = new RegExp(`${new ValueGenerator().next().replace(/\w+#\w+$/u, '')}\\w+#`, 'gu');

/** Patterns for a job record's `receipts` list and for one random receipt. Quotes are escaped, as JSON is nested. */
const RECEIPT_LIST = /(?<=receipts\\":)\[.*?\]/gu;
const RANDOM_RECEIPT = /(?<=\\")[\w-]+(?=\\")/gu;

/**
 * A hash of what happened in one world, and when: each script that a server ran, with its keys, arguments and reply,
 * and each lock, error, abort and release that a caller saw. A job world adds its whole history.
 *
 * Trace lines, error messages, script names and Lua source are left out, so rewording and renaming keep the hash.
 */
export class Digest {
  readonly #hash = createHash('sha256');
  /** Servers, scripts, engines and receipts, numbered in the order of their first appearance. */
  readonly #numbers = new Map<unknown, number>();

  constructor(private readonly now: () => number) {}

  add(...facts: readonly unknown[]): void {
    const toNumber = (random: string): string => `${this.numberOf(random)}#`;
    const text = JSON.stringify([this.now(), ...facts], withoutNames)
      .replace(ENGINE, toNumber)
      .replace(RECEIPT_LIST, (list) => list.replace(RANDOM_RECEIPT, toNumber));
    this.#hash.update(text);
  }

  numberOf(thing: unknown): number {
    if (!this.#numbers.has(thing)) this.#numbers.set(thing, this.#numbers.size);
    return this.#numbers.get(thing) as number;
  }

  finish(): string {
    return this.#hash.digest('hex').slice(0, 16);
  }
}

/** Replaces each object with the list of its values, so that renaming a field leaves the digest as it is. */
function withoutNames(_name: string, value: unknown): unknown {
  if (value instanceof Map) return [...value];
  return typeof value === 'object' && value !== null ? Object.values(value) : value;
}

/** Patches prototypes to feed each world's events into the current digest. Runs without a digest have no overhead. */
export function recordEvents(current: () => Digest | undefined): void {
  after(SimulatedRedis.prototype, 'run', (server, [{ script, keys, args }], reply) => {
    const digest = current();
    digest?.add('script', digest.numberOf(server), digest.numberOf(script), keys, args, reply);
  });

  after(BaseWatcher.prototype, 'onAcquired', (_, [process, { keys, fencingToken, signal }]) => {
    const digest = current();
    digest?.add('acquired', process.name, keys, fencingToken);
    signal.addEventListener('abort', () => digest?.add('aborted', process.name, keys, factsOf(signal.reason)));
  });
  after(BaseWatcher.prototype, 'endWait', (_, [{ process }]) => current()?.add('returned', process.name));
  after(BaseWatcher.prototype, 'onReleased', (_, [{ process, lock }]) => {
    current()?.add('released', process.name, lock.keys);
  });
  for (const { prototype } of [Watcher, QuorumWatcher]) {
    after<BaseWatcher, 'onRejected'>(prototype, 'onRejected', (_, [{ process }, error]) => {
      current()?.add('rejected', process.name, factsOf(error));
    });
  }
}

/** The public fields by which programs tell errors apart. */
function factsOf(error: unknown): unknown[] {
  const { name, code, reason } = Object(error) as Record<string, unknown>;
  return [name, code, reason];
}

type ArgumentsOf<Method> = Method extends (...args: infer Args) => unknown ? Args : never;

/** Calls `listener` after each call of the method that does not throw. */
function after<T, Name extends keyof T>(
  prototype: T,
  name: Name,
  listener: (self: T, args: ArgumentsOf<T[Name]>, result: unknown) => void,
): void {
  const method = prototype[name];
  if (typeof method !== 'function') throw new Error(`The digest needs the method ${String(name)}(), which is gone.`);

  prototype[name] = function (this: T, ...args: ArgumentsOf<T[Name]>): unknown {
    const result: unknown = Reflect.apply(method, this, args);
    listener(this, args, result);
    return result;
  } as T[Name];
}
