import type { LockKeyContext } from '../../interfaces/with-lock-options.interface.js';
import { ignoreFailure } from '../../nest/thenable.js';
import { isPiped, parametersOf, PAYLOAD, REQUEST } from '../../nest/nest-metadata.js';
import type { KeyRoot } from '../../nest/transports/transport.interface.js';
import { transportNamed } from '../../nest/transports/transports.js';
import { withRequest } from './key-context.js';

/** A value in a call: a field of an argument, or of a root such as `params`. */
export interface PartPath {
  /** The position of the argument, or the name of the root. */
  readonly root: number | string;
  readonly fields: readonly string[];
}

/** A function of the app that makes a key of a call. */
export type KeyFunction = (context: any) => unknown;

/** What a client sent to a handler, without the work of pipes; `undefined` if the value is made by the app. */
type Origin = { readonly sent: KeyRoot; readonly name: string | undefined; readonly isPiped: boolean } | undefined;

export function originOf({ root, fields }: PartPath, context: LockKeyContext): Origin {
  const { execution, transport, args } = context;
  const { keyRoots = {} } = transportNamed(transport) ?? {};
  if (typeof root === 'string') {
    const sent = keyRoots[root] ?? (root === 'data' ? keyRoots.args : undefined);
    return sent && { sent, name: fields[0], isPiped: false };
  }
  if (execution === undefined) return undefined;
  const [type, handler] = [execution.getClass(), execution.getHandler()] as const;
  const [kind, parameter] = parametersOf(type, handler.name).find(([, { index }]) => index === root) ?? [
    // Without decorators, handlers of messages get the whole message.
    context.data !== undefined && args[root] === context.data ? PAYLOAD : undefined,
  ];
  if (transport === 'http' && kind === REQUEST) {
    return originOf({ root: fields[0] ?? '', fields: fields.slice(1) }, context);
  }
  const sent = Object.values(keyRoots).find((each) => each.parameter !== undefined && each.parameter === kind);
  const name = typeof parameter?.data === 'string' ? parameter.data : fields[0];
  return sent && { sent, name, isPiped: parameter !== undefined && isPiped(parameter, type, handler) };
}

/**
 * Whether the client of a handler can correct a value that is missing or wrong. It cannot if the app reads a parameter
 * that its route does not have, or a value of its own.
 */
export function isUpToClient(part: PartPath, context: LockKeyContext): boolean {
  const { sent, name } = originOf(part, context) ?? {};
  const { execution } = context;
  if (execution === undefined || sent === undefined) return false;
  if (name === undefined) return sent.isValue === true && sent.isFromClient === true;
  return sent.namesIn?.(execution)?.includes(name) ?? sent.isFromClient === true;
}

/**
 * Whether the client of a handler can correct what its key function could not use. Calls the function once more, and
 * watches what it reads. `isText`: whether it returned a text, or threw the error itself.
 */
export function mayClientCorrect(keyOf: KeyFunction, context: LockKeyContext, isText: boolean): boolean {
  const read: PartPath[] = [];
  const missed: PartPath[] = [];
  const watch = (value: unknown, path: readonly string[]): unknown =>
    typeof value !== 'object' || value === null
      ? value
      : new Proxy(value, {
          get(target, name) {
            const found: unknown = Reflect.get(target, name);
            const fields = [...path, String(name)];
            (found === undefined ? missed : read).push(toPart(fields));
            return watch(found, fields);
          },
        });
  try {
    ignoreFailure(keyOf(watch(withRequest(context), [])));
  } catch {
    // As the first time.
  }
  // What a function does with the context of Nest is unknown.
  const isUp = (part: PartPath): boolean => part.root === 'execution' || isUpToClient(part, context);
  return missed.every(isUp) && (missed.length > 0 || (isText && read.some(isUp)));
}

function toPart([root = '', ...fields]: readonly string[]): PartPath {
  const [first = '', ...others] = fields;
  if (root === 'request') return { root: first, fields: others };
  return root === 'args' ? { root: Number(first), fields: others } : { root, fields };
}
