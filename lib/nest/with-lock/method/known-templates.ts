import type { ModulesContainer } from '@nestjs/core';
import { routeParametersOf } from '../../framework/reflection/nest-metadata.js';
import { canMake, isPlainKey, splitsSegments, type Literals } from '../key/canonical-key.js';
import { mayHaveReadings } from '../key/colon-readings.js';
import { LITERALS_OF_LOCK_KEY } from '../key/key-tag.js';
import { otherSpellingsOf } from '../key/other-spellings.js';
import { decoratedMethods } from './decorated-methods.js';
import type { LockedMethod } from './locked-method.js';

/** Called once for each locked method. `routeParameters` is empty if the method has no route, or it is not known. */
export type MethodListener = (method: LockedMethod, routeParameters: readonly string[]) => void;

/** The templates that begin with one word, such as `order:`. */
interface Family {
  readonly templates: Literals[];
  /** Built on first use, and again after a template was added. */
  mayHaveReadings: RegExp | undefined;
}

const NONE: readonly never[] = [];

/**
 * The templates that one lock module knows: those of its locked methods, and each `lockKey` that has run. They decide
 * which other spellings a key has.
 */
export class KnownTemplates {
  readonly #methods = new WeakSet<LockedMethod>();
  readonly #seen = new Set<string>();
  readonly #byFirstWord = new Map<string, Family>();
  /**
   * The prefixes of the templates that have a placeholder inside a segment, such as `seat-` for `seat-{0}`. A key with
   * such a prefix may have another spelling even if it passes `isPlainKey()`.
   */
  readonly #splittingPrefixes: string[] = [];
  readonly #listeners: MethodListener[] = [];
  #modulesRead = 0;
  #lockKeysRead = 0;
  /** Performance: the latest key and its other spellings, because a hot key comes again and again. */
  #lastKey: string | undefined;
  #lastSpellings: readonly string[] = NONE;

  /** @param name - the name of the lock module. */
  constructor(
    private readonly modules: ModulesContainer,
    private readonly name: string | undefined,
  ) {}

  onMethod(listener: MethodListener): void {
    this.#listeners.push(listener);
  }

  /** Finds the locked methods of the app's controllers and providers. May be called more than once. */
  readMethods(): void {
    this.#modulesRead = this.modules.size;
    for (const { method, called, owner } of decoratedMethods(this.modules)) {
      if (method.policy.name === this.name) this.addMethod(method, routeParametersOf(owner.constructor, called));
    }
  }

  addMethod(method: LockedMethod, routeParameters: readonly string[] = []): void {
    if (this.#methods.has(method)) return;

    this.#methods.add(method);
    for (const { texts } of method.keys.templates) this.#add(texts);
    for (const listener of this.#listeners) listener(method, routeParameters);
  }

  /** The keys that a call locks before `key` itself. The first one is the canonical spelling. */
  otherSpellingsOf(key: string, isName = false): readonly string[] {
    this.#update();
    if (isName) return this.#isPlain(key) ? NONE : otherSpellingsOf(key, this.#candidatesFor(key), true);
    if (key === this.#lastKey) return this.#lastSpellings;

    this.#lastSpellings = this.#isPlain(key) ? NONE : otherSpellingsOf(key, this.#candidatesFor(key));
    this.#lastKey = key;
    return this.#lastSpellings;
  }

  /** True if a known template could have produced the key. */
  canMake(key: string): boolean {
    this.#update();
    return this.#candidatesFor(key).some((literals) => canMake(literals, key));
  }

  /** Performance: a quick test for a key without another spelling, which most keys pass. */
  #isPlain(key: string): boolean {
    if (!isPlainKey(key) || this.#splittingPrefixes.some((prefix) => key.startsWith(prefix))) return false;

    // The first colon belongs to the template's prefix, as in `order:`. So without a second colon, no value contains
    // one.
    const first = key.indexOf(':');
    if (!key.includes(':', first + 1)) return true;

    return !this.#mayHaveReadings(key, key.slice(0, first + 1)) && !this.#mayHaveReadings(key, '');
  }

  #mayHaveReadings(key: string, word: string): boolean {
    const family = this.#byFirstWord.get(word);
    return family !== undefined && (family.mayHaveReadings ??= mayHaveReadings(family.templates)).test(key);
  }

  /**
   * Picks up new templates. This runs on each lookup, because modules may be loaded lazily, and a lock may be acquired
   * before the app has started.
   */
  #update(): void {
    if (this.#modulesRead !== this.modules.size) this.readMethods();
    while (this.#lockKeysRead < LITERALS_OF_LOCK_KEY.length) {
      this.#add(LITERALS_OF_LOCK_KEY[this.#lockKeysRead++] as Literals);
    }
  }

  #add(literals: Literals): void {
    const text = literals.join('\n');
    if (this.#seen.has(text)) return;

    const [prefix = ''] = literals;
    const family = this.#byFirstWord.getOrInsert(firstWordOf(prefix), { templates: [], mayHaveReadings: undefined });
    family.templates.push(literals);
    family.mayHaveReadings = undefined;
    this.#seen.add(text);
    if (splitsSegments(literals)) this.#splittingPrefixes.push(prefix);
    this.#lastKey = undefined;
  }

  #candidatesFor(key: string): readonly Literals[] {
    return [...new Set([firstWordOf(key), ''])].flatMap((word) => this.#byFirstWord.get(word)?.templates ?? []);
  }
}

/** The text up to and including the first colon, or `''` if there is none. */
function firstWordOf(text: string): string {
  return text.slice(0, text.indexOf(':') + 1);
}
