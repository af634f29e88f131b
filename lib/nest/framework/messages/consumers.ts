import { ExternalContextCreator, type ModulesContainer } from '@nestjs/core';
import { changedInternalError } from '../reflection/changed-internal.js';
import { getCoreProvider } from '../reflection/discovery.js';

export type Handler = { readonly name: string };
type Call = [enhancers: unknown, args: unknown[], instance: object, handler: Handler];

/** The internal objects by which Nest applies guards and interceptors. */
interface Consumers {
  readonly guardsConsumer: { tryActivate: (...call: [...Call, type?: string]) => unknown };
  readonly interceptorsConsumer: { intercept: (...call: [...Call, next: () => unknown, type?: string]) => unknown };
}

/**
 * Returns the prototypes of Nest's `GuardsConsumer` and `InterceptorsConsumer`. Nest creates several instances of each,
 * and a patch has to reach them all.
 *
 * @throws {RedisLockOptionsError} when Nest no longer has them.
 */
export function consumersOf(modules: ModulesContainer): Consumers {
  const creator = getCoreProvider(modules, ExternalContextCreator) as Partial<Consumers> | undefined;
  const { guardsConsumer, interceptorsConsumer } = creator ?? {};
  if (guardsConsumer?.tryActivate === undefined || interceptorsConsumer?.intercept === undefined) {
    throw changedConsumersError();
  }
  return { guardsConsumer: prototypeOf(guardsConsumer), interceptorsConsumer: prototypeOf(interceptorsConsumer) };
}

export function changedConsumersError(): Error {
  const internal = 'GuardsConsumer.tryActivate() or InterceptorsConsumer.intercept()';
  return changedInternalError('@nestjs/core', internal, 'keep messages in order, and to log the refused ones');
}

function prototypeOf<T extends object>(consumer: T): T {
  return Object.getPrototypeOf(consumer) as T;
}
