/*
 * A key may use a raw request value, such as `{params.name}`, while the method receives that value through a pipe. If
 * the pipe turns `Ann` into `ann`, both requests work on the same thing. So `/Ann` also has to lock the key of `/ann`.
 */
import type { ExecutionContext } from '@nestjs/common';
import { parametersOf, PAYLOAD, type MethodParameter } from '../../framework/reflection/nest-metadata.js';
import { TRANSPORTS } from '../../framework/transports/transports.js';
import { handlerContext } from '../key/key-context.js';
import { isKeyValue } from '../key/key-parts.js';
import type { TemplatePart } from '../key/key-template.js';
import { fieldAt } from '../key/list-items.js';
import { isWildcard, valueAt } from '../key/part-origin.js';
import type { LockedMethod } from '../method/locked-method.js';

/** A placeholder whose value the method receives too, as with `{params.id}` and `@Param('id')`. */
interface RawPart {
  readonly part: TemplatePart;
  /** The paths to the value within the method's arguments: `['0', 'id']` means `args[0].id`. */
  readonly paths: readonly (readonly string[])[];
}

/** Where Nest passes the message to a handler without parameter decorators. */
const DEFAULT_PAYLOAD_INDEX: Readonly<Record<string, number>> = { rpc: 0, ws: 1 };

const rawPartsByMethod = new WeakMap<LockedMethod, readonly RawPart[]>();

/**
 * Returns the keys that the method's templates give for the values that the pipes have produced.
 *
 * @throws {LockKeyError} when a pipe has produced a list with too many items.
 */
export function convertedKeysOf(
  method: LockedMethod,
  execution: ExecutionContext,
  args: readonly unknown[],
): readonly string[] {
  const parts = rawPartsByMethod.get(method) ?? findRawParts(method, execution);
  if (parts.length === 0) return [];

  const context = handlerContext(method.target, execution, args);
  const values = new Map<TemplatePart, unknown>();
  for (const { part, paths } of parts) {
    // Several parameters may be derived from one raw value. If one of them receives it unchanged, the others are taken
    // to be data that a pipe has looked up by it, so the raw value stays in the key.
    const raw = valueAt(part, context);
    const piped = paths.map((path) => fieldAt(args, path));
    const value = piped.includes(raw) ? raw : piped.find((each) => isSpellingOf(raw, each));
    if (value !== undefined && !(Array.isArray(raw) && isWildcard(part, context))) values.set(part, value);
  }

  // A pipe that changes the request itself may have removed one of the other values.
  const isComplete = method.keys.parts.every((part) => isKeyValue(values.get(part) ?? valueAt(part, context)));
  if (values.size === 0 || !isComplete) return [];

  const keys = method.keys.keysOf(context, values);
  return typeof keys === 'string' ? [keys] : keys;
}

/**
 * Whether the pipe's result can be the raw value in another form. That is not the case if the pipe has dropped the
 * value, or has used it to load an entity or a list. A list only counts if the raw value is a list too, or a string
 * with enough comma-separated items, as for `ParseArrayPipe`.
 */
function isSpellingOf(raw: unknown, piped: unknown): boolean {
  if (!isKeyValue(piped)) return false;
  if (!Array.isArray(piped) || Array.isArray(raw)) return true;
  return typeof raw === 'string' && raw.split(',').length >= piped.length;
}

function findRawParts(method: LockedMethod, execution: ExecutionContext): readonly RawPart[] {
  const declared = parametersOf(execution.getClass(), method.propertyKey);
  const index = DEFAULT_PAYLOAD_INDEX[execution.getType()];
  const parameters: typeof declared = declared.length === 0 && index !== undefined ? [[PAYLOAD, { index }]] : declared;

  const parts = method.keys.parts.flatMap((part) => {
    const paths = parameters
      .filter(([kind]) => TRANSPORTS.some(({ keyRoots }) => keyRoots[part.root]?.parameter === kind))
      .map(([, parameter]) => pathWithin(parameter, part.fields))
      .filter((path) => path !== undefined);
    return paths.length === 0 ? [] : { part, paths };
  });
  rawPartsByMethod.set(method, parts);
  return parts;
}

/** `@Param()` receives all of `params`, and `@Param('id')` one field. */
function pathWithin({ index, data }: MethodParameter, fields: readonly string[]): readonly string[] | undefined {
  if (data === undefined || data === null) return [String(index), ...fields];
  return data === fields[0] ? [String(index), ...fields.slice(1)] : undefined;
}
