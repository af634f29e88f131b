// For the error about a field that does not exist, such as `{user.id}` after a login that only sets `sub`.
import type { LockKeyContext } from '../../interfaces/with-lock-options.interface.js';
import { originOf, valueAt, type PartPath } from './part-origin.js';

const MAX_NAMES = 8;

/** Any other name may be private, or be data such as a token or an e-mail address, or could corrupt a log. */
const FIELD_NAME = /^(?:_id|[A-Za-z][A-Za-z_]{0,29}\d?)$/u;

const ID_NAME = /^sub$|id$/iu;

/** Returns a remedy with a few names, those of IDs first, or `undefined` if there are none. It contains no values. */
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

  const field = part.fields.at(-1);
  if (field === undefined) return [];

  const parentPath = { root: part.root, fields: part.fields.slice(0, -1) };
  const parent = valueAt(parentPath, context);
  if (typeof parent !== 'object' || parent === null) return namesInPlaceOf(parentPath, context);

  // The keys of an array or a Buffer are positions, and there may be millions.
  return field in parent || Symbol.iterator in parent ? [] : Object.keys(parent);
}
