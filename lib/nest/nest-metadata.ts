/**
 * What Nest's decorators write on classes and methods. The names are not part of Nest's API. All of them are here, and
 * `nest-metadata.spec.ts` compares them with the installed version.
 */
export const PATH = 'path';
export const METHOD = 'method';
export const PASSTHROUGH = '__responsePassthrough__';
export const EVENT_STREAM = '__sse__';
/** Of all transports, `@nestjs/graphql` included. */
export const PARAMETERS = '__routeArguments__';
/** The numbers of `@Req()`, and of parameters that get the body, the message, or the arguments of a query. */
export const REQUEST = '0';
export const PAYLOAD = '3';

export const PIPES = '__pipes__';
export const INTERCEPTORS = '__interceptors__';
export const FILTERS = '__exceptionFilters__';
/** What a filter catches; nothing on a filter that catches everything. */
export const CAUGHT_CLASSES = '__filterCatchExceptions__';

export const MESSAGE_PATTERN = 'microservices:pattern';
/** `EVENT_HANDLER` on handlers whose senders wait for nothing. */
export const MESSAGE_KIND = 'microservices:handler_type';
export const EVENT_HANDLER = 2;

export const GATEWAY = 'websockets:is_gateway';
export const SOCKET_MESSAGE = 'websockets:message_mapping';

/** On queries, mutations and subscriptions, with which of them it is. */
export const RESOLVER_TYPE = 'graphql:resolver_type';
/** On resolvers of fields and of references. */
export const FIELD_MARKS: readonly string[] = ['graphql:resolve_property', 'graphql:resolve_reference'];

/** A list that decorators wrote; empty if none did. */
export function getMetadataList(place: object, key: unknown): readonly unknown[] {
  return (Reflect.getMetadata(key, place) as readonly unknown[] | undefined) ?? [];
}

/** Whether a filter, or its class, catches the exception. */
export function catches(filter: object, exception: unknown): boolean {
  const classes = getMetadataList(typeof filter === 'function' ? filter : filter.constructor, CAUGHT_CLASSES);
  return classes.length === 0 || classes.some((each) => exception instanceof (each as new () => unknown));
}

/** Whether the app answers the error itself: the filter is for its class, and not also for that of the lock error. */
export function answersOnPurpose(filter: object, error: unknown, lockError: unknown): boolean {
  return catches(filter, error) && !catches(filter, lockError);
}

/** What a decorator such as `@Param('id')` says of a parameter. */
export interface MethodParameter {
  readonly index: number;
  /** The field that the parameter gets; nothing when it gets the whole value. */
  readonly data?: unknown;
  readonly pipes?: readonly unknown[];
  readonly schema?: unknown;
  /** What makes the value, if a decorator of `createParamDecorator()` is on the parameter. */
  readonly factory?: unknown;
}

/** The parameters of a method with the number of what they get, by which `KeyRoot.parameter` names it. */
export function parametersOf(type: object, name: string | symbol): readonly (readonly [string, MethodParameter])[] {
  const metadata = (Reflect.getMetadata(PARAMETERS, type, name) ?? {}) as Readonly<Record<string, MethodParameter>>;
  // The keys are such as `5:0`.
  return Object.entries(metadata).map(([key, parameter]) => [key.split(':')[0] ?? '', parameter]);
}

/**
 * Whether the parameter, the method or the class has a pipe. Pipes of the whole app do not count: most of them leave
 * plain values alone.
 */
export function isPiped({ pipes, schema }: MethodParameter, type: object, method: unknown): boolean {
  if ((pipes?.length ?? 0) > 0 || schema !== undefined) return true;
  return [type, method].some((place) => typeof place === 'function' && Reflect.hasMetadata(PIPES, place));
}
