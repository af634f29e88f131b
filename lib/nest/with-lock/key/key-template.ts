import { MAX_KEYS } from '../../../api/constants.js';
import { isBug, markClientFault, LockKeyError, APP_FAULT } from '../../../api/errors/lock-key.error.js';
import { printValue } from '../../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import { IF_FIELD_RESOLVER, IF_FROM_CLIENT } from '../../../api/errors/remedies.js';
import type { LockKey, LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import { assertFewKeys, assertNoMissingValue, toKeys } from '../../../locks/options/lock-keys.js';
import { shortenLongKey } from '../../../locks/options/shorten-long-key.js';
import { ignoreFailure } from '../../framework/reflection/thenable.js';
import type { KeyRoot } from '../../framework/transports/transport.interface.js';
import { TRANSPORTS } from '../../framework/transports/transports.js';
import { suggestFields } from './field-names.js';
import { withRequest } from './key-context.js';
import { keyPattern, type FillKey } from './key-parts.js';
import { EACH_ITEM, ListItems } from './list-items.js';
import {
  isUpToClient,
  isWildcard,
  mayClientCorrect,
  recordReads,
  valueAt,
  type KeyFunction,
  type PartPath,
} from './part-origin.js';

/** In UTF-16 code units. Far above the length of a key, because a long key is shortened and not rejected. */
const MAX_TEMPLATE_LENGTH = 10_000;

const DOLLAR_REMEDY =
  'the "$" before its placeholder would be part of the key, so the lock would not exclude code that locks the key without it. ' +
  'Remove the "$". That changes the key: if it is already deployed, read docs/keys.md#change-a-key first. ' +
  // oxlint-disable-next-line no-template-curly-in-string -- the text shows code
  'To keep the deployed key, pass a key function, as in ({ args: [id] }) => lockKey`order:$${id}`';

/** The key of one call, or its several keys. */
export type Key = string | readonly string[];

export type PartValues = ReadonlyMap<TemplatePart, unknown>;

/** A decorator's compiled key argument (templates or a key function), which builds the keys for each call. */
export interface KeySource {
  /**
   * @param values - replace the values of these placeholders.
   * @throws {LockKeyError} when a value that the key needs is missing or invalid in this call.
   */
  keysOf(context: LockKeyContext, values?: PartValues): Key;

  /** The templates as written, joined by commas. `undefined` for a key function. */
  readonly text: string | undefined;

  /** The parsed templates. Empty for a key function. */
  readonly templates: readonly KeyTemplate[];

  /** The placeholders of all templates, such as `{params.id}`. */
  readonly parts: readonly TemplatePart[];

  /** True if a template refers to a method argument, as in `{0}` or `{0.id}`. */
  readonly namesArguments: boolean;

  /** True if a template refers to the request itself, as in `{params.id}`. */
  readonly namesRequest: boolean;
}

/**
 * Turns the key of a decorator into a `KeySource`.
 *
 * @param maxKeys - how many keys the lists in its placeholders may give.
 * @throws {RedisLockOptionsError} unless the key is a function, a well-formed template, or an array of such templates.
 */
export function compileKey(key: LockKey | undefined, maxKeys = MAX_KEYS): KeySource {
  if (typeof key === 'function') {
    return {
      text: undefined,
      templates: [],
      parts: [],
      namesArguments: false,
      namesRequest: false,
      keysOf: (context) => callKeyFunction(key, context),
    };
  }

  const sources = templatesOf(key);
  const templates = sources.map((text) => new KeyTemplate(text));
  const parts = templates.flatMap((template) => template.parts);
  return {
    text: sources.join(', '),
    templates,
    parts,
    namesArguments: parts.some(({ root }) => typeof root === 'number'),
    namesRequest: parts.some(({ root }) => typeof root === 'string'),
    keysOf: (context, values) => {
      const keys: string[] = [];
      let laterTemplates = templates.length;
      for (const template of templates) {
        laterTemplates -= 1;
        const room = maxKeys - keys.length - laterTemplates;
        for (const each of template.keysOf(context, room, values)) keys.push(shortenLongKey(each));
      }
      return keys.length === 1 ? (keys[0] as string) : keys;
    },
  };
}

/** @throws {RedisLockOptionsError} unless the key is a template or an array of them. */
export function templatesOf(key: unknown): readonly string[] {
  const sources: readonly unknown[] = Array.isArray(key) ? key : [key];
  if (sources.length === 0 || !sources.every((text) => typeof text === 'string')) {
    const value = key === undefined ? 'missing' : printValue(key);
    const remedy =
      "pass a template, as in @WithLock('order:{0}'), an array of them, or a function; options come after it";
    throw new RedisLockOptionsError({ option: 'key', value, remedy });
  }
  return sources;
}

function callKeyFunction(keyFunction: KeyFunction, context: LockKeyContext): string | readonly string[] {
  const subject = `The key of ${context.target}`;
  const fit = (text: unknown): unknown =>
    typeof text === 'string' ? shortenLongKey(assertNoMissingValue(text, subject)) : text;
  let key: unknown = '';
  try {
    key = keyFunction(withRequest(context));
    const keys = Array.isArray(key) ? assertFewKeys(key).map(fit) : fit(key);
    toKeys(keys, subject);
    return keys as string | readonly string[];
  } catch (error) {
    ignoreFailure(key);

    // Decide who is at fault. A key error is an app bug (500), unless a different request could have avoided it (400).
    if (error instanceof LockKeyError && context.execution) {
      const returnedText = [key].flat().every((each) => typeof each === 'string');
      const reads = recordReads(keyFunction, context);
      if (mayClientCorrect(reads, context, { returnedText })) markClientFault(error);
      else if (isBug(error)) adviseOnMissingField(error, reads.missing, context);
    }
    throw error;
  }
}

/**
 * Improves the error message after a key function has read a field that no client can supply, such as the misspelt
 * `params.idd`. The default advice is to validate the value with a pipe, which would not fix a typo. So that advice is
 * replaced with a list of the fields that do exist.
 */
function adviseOnMissingField(error: Error, missing: readonly PartPath[], context: LockKeyContext): void {
  const part = missing.find((each) => !isUpToClient(each, context));
  const advice = part && suggestFields(part, context);
  if (advice === undefined) return;

  const problem = error.message.replace(` ${IF_FROM_CLIENT}.`, '');
  error.message = `${problem} The key function read a missing field: ${advice}.`;
}

/** How a method is called: over a transport such as `'http'`, or directly (`'call'`). */
export type TransportName = LockKeyContext['transport'];

/**
 * Every way to call a method: over each transport, or directly. A placeholder such as `{0}` works with all of them. In
 * a handler, it can only be filled in after the pipes have produced the arguments.
 */
const ALL_CALLERS: readonly TransportName[] = [...TRANSPORTS.map(({ name }) => name), 'call'];

/** A placeholder in a template, such as `{params.id}`. */
export interface TemplatePart extends PartPath {
  /** The placeholder as written, without its braces. */
  readonly text: string;
  /** The transports that provide this value. For example, `{params.id}` only exists over HTTP. */
  readonly transports: readonly TransportName[];
}

/** A template such as `order:{0}`. */
export class KeyTemplate {
  readonly #fill: FillKey;
  readonly text: string;
  /** The literals around the placeholders. */
  readonly texts: readonly string[];
  readonly parts: readonly TemplatePart[];

  /** @throws {RedisLockOptionsError} when the template is malformed. */
  constructor(template: string) {
    if (template === '') throw malformed(template, 'it is empty; write at least one character');
    if (template.length > MAX_TEMPLATE_LENGTH) {
      throw malformed(template, `it has ${template.length} characters; shorten it to at most ${MAX_TEMPLATE_LENGTH}`);
    }

    // The capture group keeps the placeholders in the result: even indexes are literals, and odd ones placeholders.
    const pieces = template.split(/(\{[^{}]*\})/u);
    const literals = pieces.filter((_, index) => index % 2 === 0);
    if (literals.some((text) => /[{}]/u.test(text))) {
      throw malformed(template, 'its braces do not match; use a key function for a key with literal braces');
    }

    const names = pieces.filter((_, index) => index % 2 === 1);
    this.#fill = keyPattern(literals, names, (fault) => malformed(template, fault));
    this.text = template;
    this.texts = literals;
    this.parts = names.map((name) => toPart(template, name.slice(1, -1)));
    if (template.includes('${')) throw malformed(template, DOLLAR_REMEDY);
  }

  /**
   * Fills the template with the values of one call. A list gives a key for each item, and several lists give one for
   * each combination. Placeholders with `*` on the same list take their values from the same item.
   *
   * @throws {LockKeyError} when a placeholder's value is missing or cannot be used, or lists give over `maxKeys` keys.
   * @throws {RedisLockOptionsError} when a placeholder does not exist on the call's transport.
   */
  keysOf(context: LockKeyContext, maxKeys = MAX_KEYS, given?: PartValues): string[] {
    const values = this.parts.map((part) => given?.get(part) ?? valueOf(part, context));
    const errorAt = (index: number, why: string): Error => keyError(this.parts[index] as TemplatePart, context, why);
    const hasLists = values.some((value) => Array.isArray(value) || value instanceof ListItems);
    if (!hasLists) return [this.#fill(values, errorAt)];

    const keys: string[] = [];
    const isFromList: boolean[] = [];
    const errorOfValue = (index: number, why: string): Error =>
      errorAt(index, isFromList[index] === true ? `has an item that ${why}` : why);

    // Expands the first list in `row`, and recurses for each of its items. Every item adds a key or throws, so the
    // recursion stops after `maxKeys` keys, however long or deeply nested the lists are.
    const addKeys = (row: readonly unknown[]): void => {
      const index = row.findIndex((value, place) => this.#isList(value, place, context));
      if (index < 0) return void keys.push(this.#fill(row, errorOfValue));

      const length = lengthOf(row[index]);
      if (length === 0) throw errorOfValue(index, 'is an empty list, so the key cannot be built.');

      const places = [...row.keys()].filter((place) => place === index || this.#haveOneList(row, index, place));
      for (let item = 0; item < length; item += 1) {
        const isTooLong = length > 1 && keys.length + length - item > maxKeys;
        if (isTooLong) throw errorAt(index, whyTooLong(length, maxKeys));

        for (const place of places) isFromList[place] = true;
        addKeys(row.map((value, place) => (places.includes(place) ? itemOf(value, item) : value)));
      }
    };
    addKeys(values);
    return keys;
  }

  #isList(value: unknown, index: number, context: LockKeyContext): boolean {
    if (value instanceof ListItems) return true;
    return Array.isArray(value) && value.length > 1 && !isWildcard(this.parts[index] as TemplatePart, context);
  }

  /** True if both placeholders go through the items of one list, as in `{0.items.*.shelf}:{0.items.*.sku}`. */
  #haveOneList(row: readonly unknown[], one: number, other: number): boolean {
    const listAt = (index: number): string | undefined => {
      const value = row[index];
      if (!(value instanceof ListItems)) return undefined;

      // A pipe may have replaced the list of only one placeholder, so the lengths are compared too.
      const { root, fields } = this.parts[index] as TemplatePart;
      return [value.list.length, root, ...fields.slice(0, fields.length - value.fields.length)].join('.');
    };
    return listAt(one) !== undefined && listAt(one) === listAt(other);
  }
}

function lengthOf(list: unknown): number {
  return (list instanceof ListItems ? list.list : (list as unknown[])).length;
}

/**
 * Returns one item of a list. An item of a plain array is wrapped in a one-element array, so that a nested array is
 * rejected as a value instead of being expanded into more keys.
 */
function itemOf(list: unknown, index: number): unknown {
  return list instanceof ListItems ? list.at(index) : [(list as unknown[])[index]];
}

function whyTooLong(length: number, maxKeys: number): string {
  const why = `is a list of ${length} items, and each item is a key.`;
  return maxKeys === 1
    ? `${why} This lock has room for one: permits, shared and ticket need a single key. Use one of the items.`
    : `${why} The limit is ${MAX_KEYS} keys for one call, and duplicates count. Split the work into smaller batches.`;
}

function toPart(template: string, text: string): TemplatePart {
  const [name = '', ...fields] = text.split('.');
  const hasEmptyName = name === '' || fields.includes('');
  if (hasEmptyName || /[\s[\]()]/u.test(text)) {
    throw malformed(template, `{${text}} is not a path; write it as in {0.id}`);
  }

  const isArgument = /^\d+$/u.test(name);
  const owners = TRANSPORTS.filter(({ keyRoots }) => Object.hasOwn(keyRoots, name));
  const root: KeyRoot | undefined = isArgument ? { isValue: true } : owners[0]?.keyRoots[name];
  if (root === undefined) throw malformed(template, remedyForUnknownRoot(text));

  if (fields.length === 0 && root.isValue !== true) {
    throw malformed(template, `{${text}} is an object; name a field, as in {${text}.id}`);
  }

  // Node lowercases header names, so `{headers.X-Tenant}` has to read `x-tenant`.
  if (name === 'headers') fields[0] = (fields[0] ?? '').toLowerCase();

  return {
    text,
    transports: isArgument ? ALL_CALLERS : owners.map((owner) => owner.name),
    root: isArgument ? Number(name) : name,
    fields,
  };
}

function remedyForUnknownRoot(text: string): string {
  if (text.split('.').includes('session')) {
    return (
      'for an HTTP session, write {0.sessionID} with @Req() and reload the session under the lock, ' +
      'as docs/other-libraries.md#sessions shows. For a parameter named session, write its position, as in {0.id}'
    );
  }

  const known = new Set(TRANSPORTS.flatMap(({ keyRoots }) => Object.keys(keyRoots)));
  return `${suggestPath(text)}. Other parts begin with one of ${[...known].join(', ')}`;
}

/**
 * Returns advice for a placeholder that starts with an unknown name. The author probably used a parameter's name, as in
 * `{dto.id}`, where its position is needed: `{0.id}`.
 */
function suggestPath(text: string): string {
  const [name = '', ...fields] = text.split('.');
  const httpRoots = TRANSPORTS.find((transport) => transport.name === 'http')?.keyRoots ?? {};
  if (['req', 'request'].includes(name) && Object.hasOwn(httpRoots, fields[0] ?? '')) {
    return `in a controller, leave out "${name}" and write {${fields.join('.')}}`;
  }

  const at = (position: number): string => `{${[position, ...fields].join('.')}}`;
  return (
    `a key cannot name a parameter, so write ${at(0)} if "${name}" is the first parameter, ` +
    `or ${at(1)} if it is the second. ` +
    `If "${name}" is a property of the first parameter, write {0.${text}}`
  );
}

function malformed(template: string, remedy: string): RedisLockOptionsError {
  return new RedisLockOptionsError({ option: 'key', value: printValue(template), remedy });
}

function keyError(part: TemplatePart, context: LockKeyContext, problem: string): LockKeyError {
  const lacksList = part.fields.includes(EACH_ITEM) && valueAt(part, context) === undefined;
  const why = lacksList ? `${problem} The value before "${EACH_ITEM}" has to be an array.` : problem;
  const subject = `{${part.text}} in the key of ${context.target}`;
  if (isUpToClient(part, context)) return new LockKeyError(`${subject} ${why}`);

  const advice = suggestFields(part, context);
  const message =
    advice === undefined ? `${subject} ${why}` : `${subject} is undefined, so the key cannot be built: ${advice}.`;
  // If app code called the method directly, the bad argument may still have come from a client. There is no way to
  // tell, so add the advice to validate client input.
  return new LockKeyError(context.transport === 'call' ? `${message} ${IF_FROM_CLIENT}.` : message, APP_FAULT);
}

function missingPartError({ text, root, transports }: TemplatePart, context: LockKeyContext): RedisLockOptionsError {
  const { transport, target } = context;
  const caller = transport === 'call' ? 'a direct call' : `a call over ${transport}`;
  const message =
    `@WithLock() on ${target} uses {${text}}. ` +
    `Only calls over ${transports.join(' or ')} have it, and this is ${caller}. ` +
    'Use an argument of the method, such as {0} or {0.id}.' +
    (root === 'args' && transport === 'call' ? ` ${IF_FIELD_RESOLVER}.` : '');
  return new RedisLockOptionsError({ option: '@WithLock()', message });
}

function valueOf(part: TemplatePart, context: LockKeyContext): unknown {
  if (!part.transports.includes(context.transport)) throw missingPartError(part, context);

  return valueAt(part, context);
}
