/*
 * Reads the metadata that Nest's decorators write on classes and methods. The metadata keys of `@nestjs/common` are
 * imported. The keys of optional packages, such as `@nestjs/microservices`, are copied here, because an app may not
 * have those packages. test/app/nest/internals.spec.ts compares the copies with the originals.
 */
import {
  FILTER_CATCH_EXCEPTIONS,
  INTERCEPTORS_METADATA,
  PATH_METADATA,
  PIPES_METADATA,
  REDIRECT_METADATA,
  RENDER_METADATA,
  RESPONSE_PASSTHROUGH_METADATA,
  ROUTE_ARGS_METADATA,
  SSE_METADATA,
} from '@nestjs/common/constants.js';
import { RouteParamtypes } from '@nestjs/common/enums/route-paramtypes.enum.js';

// Nest stores a parameter's metadata under the key `<kind>:<index>`. These are the kinds, such as `0` for `@Req()`.
export const REQUEST = String(RouteParamtypes.REQUEST);
const RESPONSE = String(RouteParamtypes.RESPONSE);
const NEXT = String(RouteParamtypes.NEXT);
/** The kind of `@Body()`. Nest uses the same number for `@Payload()`, `@MessageBody()` and GraphQL's `@Args()`. */
export const PAYLOAD = String(RouteParamtypes.BODY);
export const QUERY = String(RouteParamtypes.QUERY);
export const ROUTE_PARAMS = String(RouteParamtypes.PARAM);
export const HEADERS = String(RouteParamtypes.HEADERS);

export const MESSAGE_PATTERN = 'microservices:pattern';
/** Has the value `EVENT_HANDLER` on handlers of events, whose senders wait for no response. */
export const MESSAGE_KIND = 'microservices:handler_type';
export const EVENT_HANDLER = 2;

export const GATEWAY = 'websockets:is_gateway';
export const SOCKET_MESSAGE = 'websockets:message_mapping';

/** Says whether a resolver is a query, a mutation or a subscription. */
export const RESOLVER_TYPE = 'graphql:resolver_type';
export const FIELD_RESOLVER = 'graphql:resolve_property';
export const REFERENCE_RESOLVER = 'graphql:resolve_reference';

/** Reads metadata that is a list. The list is empty if no decorator wrote it. */
export function getMetadataList(target: object, key: unknown): readonly unknown[] {
  return (Reflect.getMetadata(key, target) as readonly unknown[] | undefined) ?? [];
}

/** The interceptors of a class or handler, the outermost first. */
export function interceptorsOf(target: object): readonly unknown[] {
  return getMetadataList(target, INTERCEPTORS_METADATA);
}

/** Replaces the interceptors of a class or handler. Has no effect once Nest has created its routes. */
export function setInterceptors(target: object, interceptors: readonly unknown[]): void {
  Reflect.defineMetadata(INTERCEPTORS_METADATA, interceptors, target);
}

/** Whether the handler has `@Sse()`. */
export function isEventStream(handler: object): boolean {
  return Reflect.getMetadata(SSE_METADATA, handler) === true;
}

/** Whether the handler has `@Res()` without `passthrough`, so that Nest leaves the response to it. */
export function sendsOwnResponse(controller: object, name: string | symbol): boolean {
  const hasResponse = parametersOf(controller, name).some(([kind]) => kind === RESPONSE);
  return hasResponse && Reflect.getMetadata(RESPONSE_PASSTHROUGH_METADATA, controller, name) !== true;
}

/** Whether Nest sends nothing when the handler has returned. Source: RouterExecutionContext of @nestjs/core. */
export function isResultIgnored(controller: object, name: string | symbol, handler: object): boolean {
  if ([RENDER_METADATA, REDIRECT_METADATA, SSE_METADATA].some((key) => Reflect.hasMetadata(key, handler))) return false;

  const canRespond = parametersOf(controller, name).some(([kind]) => kind === RESPONSE || kind === NEXT);
  return canRespond && Reflect.getMetadata(RESPONSE_PASSTHROUGH_METADATA, controller, name) !== true;
}

/** The names of the parameters in the paths of a controller and its handler. */
export function routeParametersOf(controller: object, handler: object): readonly string[] {
  return parameterNamesIn(
    [controller, handler].map((each): unknown => Reflect.getMetadata(PATH_METADATA, each)).join(),
  );
}

export function parameterNamesIn(path: string): readonly string[] {
  return Array.from(path.matchAll(/[:*](\w+)/gu), ([, name = '']) => name);
}

/** Whether a filter, or its class, catches the exception. */
export function catches(filter: object, exception: unknown): boolean {
  const classes = getMetadataList(typeof filter === 'function' ? filter : filter.constructor, FILTER_CATCH_EXCEPTIONS);
  return classes.length === 0 || classes.some((each) => exception instanceof (each as new () => unknown));
}

/**
 * True if the filter catches `error` but not the `lockError` that it wraps. The app then wrote the filter for its own
 * error class. A catch-all filter matches both, so the result is false.
 */
export function handlesDeliberately(filter: object, error: unknown, lockError: unknown): boolean {
  return catches(filter, error) && !catches(filter, lockError);
}

/** What a decorator such as `@Param('id')` records about a parameter. */
export interface MethodParameter {
  readonly index: number;
  /** The name of the field that the parameter receives. It is missing if the parameter receives the whole value. */
  readonly data?: unknown;
  readonly pipes?: readonly unknown[];
  readonly schema?: unknown;
  /** The function that was passed to `createParamDecorator()`, if the decorator is a custom one. */
  readonly factory?: unknown;
}

/** The decorated parameters of a method, each with its kind, such as `PAYLOAD`. */
export function parametersOf(type: object, name: string | symbol): readonly (readonly [string, MethodParameter])[] {
  const metadata = (Reflect.getMetadata(ROUTE_ARGS_METADATA, type, name) ?? {}) as Readonly<
    Record<string, MethodParameter>
  >;
  // A key consists of the kind and the position, as in `5:0`.
  return Object.entries(metadata).map(([key, parameter]) => [key.split(':')[0] ?? '', parameter]);
}

/** The name of a method in its class. A decorator may have replaced the method by a function of another name. */
export function keyOfMethod(prototype: object | null, method: { readonly name: string }): string | symbol {
  if (prototype === null) return method.name;

  // Reading the properties could call getters.
  const isMethod = (key: string | symbol): boolean =>
    Reflect.getOwnPropertyDescriptor(prototype, key)?.value === method;
  return Reflect.ownKeys(prototype).find(isMethod) ?? keyOfMethod(Reflect.getPrototypeOf(prototype), method);
}

/**
 * How many parameters a method declares. `method.length` alone is not enough: it stops at the first default value, and
 * is 0 for a `(...args)` wrapper.
 */
export function parameterCountOf(
  prototype: object,
  name: string | symbol,
  method: { readonly length: number },
): number {
  const types = Reflect.getMetadata('design:paramtypes', prototype, name) as readonly unknown[] | undefined;
  return Math.max(method.length, types?.length ?? 0);
}

/**
 * The class that a method declares as its return type, if that is known. The compiler records `Object` or `Function`
 * for an interface and for a class from `import type`, and nothing for an inferred type.
 */
export function returnTypeOf(prototype: object, name: string | symbol): { readonly prototype?: unknown } | undefined {
  const type = Reflect.getOwnMetadata('design:returntype', prototype, name) as object | undefined;
  return type === Object || type === Function ? undefined : type;
}

/**
 * Whether the parameter, its method or its class has a pipe. Global pipes do not count, because most of them leave
 * primitive values unchanged.
 */
export function isPiped({ pipes, schema }: MethodParameter, type: object, method: unknown): boolean {
  if ((pipes?.length ?? 0) > 0 || schema !== undefined) return true;
  return [type, method].some((target) => typeof target === 'function' && Reflect.hasMetadata(PIPES_METADATA, target));
}
