/*
 * A key may use a raw request value, such as `{params.name}`, while the method receives that value through a pipe. If
 * the pipe turns `Ann` into `ann`, both requests work on the same thing. So `/Ann` also has to lock the key of `/ann`.
 */
import type { ExecutionContext } from '@nestjs/common';
import { parametersOf, PAYLOAD, type MethodParameter } from '../../nest/reflection/nest-metadata.js';
import { TRANSPORTS } from '../../nest/transports/transports.js';
import { handlerContext } from '../key/key-context.js';
import { isKeyValue } from '../key/key-parts.js';
import type { TemplatePart } from '../key/key-template.js';
import { fieldAt, valueAt } from '../key/part-origin.js';
import type { LockedMethod } from '../method/locked-method.js';

/** A placeholder whose value the method receives too, as with `{params.id}` and `@Param('id')`. */
interface RawPart {
  readonly part: TemplatePart;
  /** The path to the value within the method's arguments: `['0', 'id']` means `args[0].id`. */
  readonly path: readonly string[];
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
  for (const { part, path } of parts) {
    // A pipe may also load an entity, or drop the value. That is not another spelling.
    const value = fieldAt(args, path);
    if (isKeyValue(value) && (!values.has(part) || value !== valueAt(part, context))) values.set(part, value);
  }

  // A pipe that changes the request itself may have removed one of the other values.
  const isComplete = method.keys.parts.every((part) => values.has(part) || isKeyValue(valueAt(part, context)));
  if (values.size === 0 || !isComplete) return [];

  const keys = method.keys.keysOf(context, values);
  return typeof keys === 'string' ? [keys] : keys;
}

function findRawParts(method: LockedMethod, execution: ExecutionContext): readonly RawPart[] {
  const declared = parametersOf(execution.getClass(), method.propertyKey);
  const index = DEFAULT_PAYLOAD_INDEX[execution.getType()];
  const parameters: typeof declared = declared.length === 0 && index !== undefined ? [[PAYLOAD, { index }]] : declared;

  const parts = method.keys.parts.flatMap((part) =>
    parameters.flatMap(([kind, parameter]) => {
      const isSource = TRANSPORTS.some(({ keyRoots }) => keyRoots[part.root]?.parameter === kind);
      const path = isSource ? pathWithin(parameter, part.fields) : undefined;
      return path === undefined ? [] : { part, path };
    }),
  );
  rawPartsByMethod.set(method, parts);
  return parts;
}

/** `@Param()` receives all of `params`, and `@Param('id')` one field. */
function pathWithin({ index, data }: MethodParameter, fields: readonly string[]): readonly string[] | undefined {
  if (data === undefined || data === null) return [String(index), ...fields];
  return data === fields[0] ? [String(index), ...fields.slice(1)] : undefined;
}
