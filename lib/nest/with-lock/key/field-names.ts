// Suggests existing field names when a key uses a missing one, such as `{user.id}` when the guard only sets `user.sub`.
import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import { EACH_ITEM, fieldAt } from './list-items.js';
import { originOf, valueAt, type PartPath } from './part-origin.js';

const MAX_NAMES = 8;

/**
 * Matches property names that are safe to list in an error message. Other names may be private, may be data such as a
 * token or an e-mail address, or could corrupt the log.
 */
const FIELD_NAME = /^(?:_id|[A-Za-z][A-Za-z_]{0,29}\d?)$/u;

const ID_NAME = /^sub$|id$/iu;

/**
 * Returns advice for a missing field, such as `use a name that exists ("sub", "email")` for `{user.id}`. Names that
 * look like IDs come first, and values are never included. Returns `undefined` if there is no name to suggest.
 */
export function suggestFields(part: PartPath, context: LockKeyContext): string | undefined {
  const names = namesInPlaceOf(part, context).filter((name) => FIELD_NAME.test(name));
  if (names.length === 0) return undefined;

  const sorted = [...new Set([...names.filter((name) => ID_NAME.test(name)), ...names])];
  const more = sorted.length > MAX_NAMES ? ', …' : '';
  return `use a name that exists ("${sorted.slice(0, MAX_NAMES).join('", "')}"${more})`;
}

function namesInPlaceOf(part: PartPath, context: LockKeyContext): readonly string[] {
  if (valueAt(part, context) !== undefined) return [];

  const declared = context.execution && originOf(part, context)?.keyRoot.namesIn?.(context.execution);
  if (declared !== undefined) return declared;

  // Follow the path to the first field that has no value.
  let parent = valueAt({ root: part.root, fields: [] }, context);
  for (const field of part.fields) {
    if (typeof parent !== 'object' || parent === null || field === EACH_ITEM) return [];

    const value = fieldAt(parent, [field]);
    // Suggest nothing if the field exists but is `undefined`, or if the parent is iterable. `Object.keys()` on an array
    // or a Buffer would only list indexes, possibly millions.
    if (value === undefined) return field in parent || Symbol.iterator in parent ? [] : Object.keys(parent);
    parent = value;
  }
  return [];
}
