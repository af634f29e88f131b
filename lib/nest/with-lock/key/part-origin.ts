/*
 * Works out where a value in a key came from. That decides who is at fault when the key cannot be built: a client
 * mistake gets a 400 response, while an app bug gets a 500 and is logged.
 */
import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import { keyOfMethod, parametersOf, PAYLOAD, REQUEST, ROUTE_PARAMS } from '../../framework/reflection/nest-metadata.js';
import { ignoreFailure } from '../../framework/reflection/thenable.js';
import type { KeyRoot } from '../../framework/transports/transport.interface.js';
import { transportNamed } from '../../framework/transports/transports.js';
import { withRequest } from './key-context.js';
import { fieldAt } from './list-items.js';

/** The location of a value in a call. `{params.id}` has the root `'params'`, `{0.id}` has the root `0`. */
export interface PartPath {
  /** Where the path starts: an argument's position, or the name of a request section such as `params`. */
  readonly root: number | string;
  readonly fields: readonly string[];
}

/** The function that the app passes to `@WithLock()` to build each call's key. */
export type KeyFunction = (context: any) => unknown;

type Reads = Readonly<Record<'present' | 'missing', readonly PartPath[]>>;

interface Origin {
  /** The section of the request or message that contains the value, such as `params` or `body`. */
  readonly keyRoot: KeyRoot;
  /** The field's name, such as `id` for `params.id`. `undefined` if the key uses a whole section, as in `{data}`. */
  readonly name: string | undefined;
}

export function valueAt({ root, fields }: PartPath, context: LockKeyContext): unknown {
  return fieldAt(rootValueOf(root, context), fields);
}

function rootValueOf(root: PartPath['root'], context: LockKeyContext): unknown {
  if (typeof root === 'number') return context.args[root];
  // In a template, `{args.x}` is a GraphQL argument. Those are in `context.data`, not in `context.args`.
  if (root === 'args') return context.data;

  const roots = (context.request ?? context) as Readonly<Record<string, unknown>>;
  return roots[root];
}

/**
 * Returns the request section and field that a value came from. For example, `{0}` with `@Param('id')` comes from
 * `params.id`. Returns `undefined` if the origin is unknown, as with a custom parameter decorator.
 */
export function originOf({ root, fields }: PartPath, context: LockKeyContext): Origin | undefined {
  const { execution, transport, args } = context;
  const { keyRoots = {} } = transportNamed(transport) ?? {};

  // The path starts with a section of the request, as in `{params.id}`.
  if (typeof root === 'string') {
    // A key function reads GraphQL arguments from `data`, but `keyRoots` lists them under their template name, `args`.
    const keyRoot = keyRoots[root] ?? (root === 'data' ? keyRoots.args : undefined);
    return keyRoot && { keyRoot, name: fields[0] };
  }

  // The path names an argument, as in `{0.id}`. The parameter's decorator, such as `@Body()`, reveals its source.
  if (execution === undefined) return undefined;

  const type = execution.getClass();
  const handler = execution.getHandler();
  const [decoratedKind, parameter] =
    parametersOf(type, keyOfMethod(type.prototype as object, handler)).find(([, { index }]) => index === root) ?? [];
  // A message handler without parameter decorators receives the whole payload, as if it used `@Payload()`.
  const isWholeMessage = parameter === undefined && context.data !== undefined && args[root] === context.data;
  const kind = isWholeMessage ? PAYLOAD : decoratedKind;

  // Under `@Req()`, `{0.params.id}` is the same as `{params.id}`.
  if (transport === 'http' && kind === REQUEST) {
    return originOf({ root: fields[0] ?? '', fields: fields.slice(1) }, context);
  }

  const keyRoot = Object.values(keyRoots).find((each) => each.parameter !== undefined && each.parameter === kind);
  const name = typeof parameter?.data === 'string' ? parameter.data : fields[0];
  return keyRoot && { keyRoot, name };
}

/** True for the segments of a route's wildcard, which Express 5 delivers as an array. They are one path, not a list. */
export function isWildcard(part: PartPath, context: LockKeyContext): boolean {
  const { keyRoot, name = '' } = originOf(part, context) ?? {};
  return keyRoot?.parameter === ROUTE_PARAMS && Array.isArray(fieldAt(context.request, ['params', name]));
}

/**
 * True if the client could correct a missing or invalid value by sending a different request. False if the app sets the
 * value, as with `{user.id}`, or if the key names a parameter that the route does not declare.
 */
export function isUpToClient(part: PartPath, context: LockKeyContext): boolean {
  const { keyRoot, name } = originOf(part, context) ?? {};
  const { execution } = context;
  if (execution === undefined || keyRoot === undefined) return false;

  if (name === undefined) return keyRoot.isValue === true && keyRoot.isFromClient === true;
  return keyRoot.namesIn?.(execution)?.includes(name) ?? keyRoot.isFromClient === true;
}

/**
 * True if the client may be at fault for a key function's failure. The decision is based on which fields the function
 * read, because the error does not show the cause. For example, the key `order:undefined` can come from the app's typo
 * `params.idd`, or from a client that left out `body.id`.
 *
 * @param outcome - `returnedText` is true if the key function returned strings, or itself threw the `LockKeyError`.
 */
export function mayClientCorrect(
  { present, missing }: Reads,
  context: LockKeyContext,
  outcome: { readonly returnedText: boolean },
): boolean {
  // A value read through Nest's `ExecutionContext` has an unknown origin, so assume that it may come from the client.
  const mayBeFromClient = (part: PartPath): boolean => part.root === 'execution' || isUpToClient(part, context);

  if (missing.length > 0) return missing.every(mayBeFromClient);
  return outcome.returnedText && present.some(mayBeFromClient);
}

/**
 * Calls a failed key function a second time, with proxies that record which fields it reads. Returns the paths of those
 * fields, split into present and missing. Any side effects of the key function happen twice.
 *
 * The first call does not use proxies, because they would slow down every successful request. They also break methods
 * that use private fields or internal slots, such as `Date` methods.
 */
export function recordReads(keyFunction: KeyFunction, context: LockKeyContext): Reads {
  const present: PartPath[] = [];
  const missing: PartPath[] = [];

  const record = (value: unknown, path: readonly string[]): unknown => {
    if (typeof value !== 'object' || value === null) return value;

    return new Proxy(value, {
      get(target, name) {
        const found: unknown = Reflect.get(target, name);
        const fields = [...path, String(name)];
        (found === undefined ? missing : present).push(toPartPath(fields));
        return record(found, fields);
      },
    });
  };

  try {
    ignoreFailure(keyFunction(record(withRequest(context), [])));
  } catch {
    // Ignore the error. The key function has already failed once, and was only called again to record its reads.
  }
  return { present, missing };
}

/** Converts a path that a key function read to template form: `request.params.id` → `params.id`, `args.0` → `0`. */
function toPartPath([root = '', ...fields]: readonly string[]): PartPath {
  const [first = '', ...others] = fields;
  if (root === 'request') return { root: first, fields: others };
  return root === 'args' ? { root: Number(first), fields: others } : { root, fields };
}
