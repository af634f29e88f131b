import type { ExecutionContext, HttpException } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import type { RedisLockError } from '../../../api/errors/redis-lock.error.js';
import { methodsOf, replaceMethod } from '../reflection/discovery.js';
import { FIELD_RESOLVER, PAYLOAD, REFERENCE_RESOLVER, RESOLVER_TYPE } from '../reflection/nest-metadata.js';
import { isThenable } from '../reflection/thenable.js';
import { responseFor, logErrorResponse, unhandledLockErrorIn } from './error-responses.js';
import { httpExceptionOf, nodeResponse, type HttpResponse } from './http.transport.js';
import type { Closable, Transport } from './transport.interface.js';

/** The GraphQL context. Each app builds its own, so these are only the usual fields with Apollo and Mercurius. */
interface QueryContext {
  readonly res?: HttpResponse;
  readonly reply?: HttpResponse;
  /** An Express request links to its response. A Fastify request only links to its socket. */
  readonly req?: { readonly res?: HttpResponse; readonly raw?: { readonly socket?: Closable } };
}

/** The part of `GraphQLResolveInfo` that leads to the definition of the field. */
type FieldInfo = { fieldName: string; parentType: { getFields(): Record<string, { args: { name: string }[] }> } };

/** The names of the arguments that the schema declares for the field. */
function argumentsOf(execution: ExecutionContext): readonly string[] | undefined {
  const { parentType, fieldName } = execution.getArgByIndex<Partial<FieldInfo> | undefined>(3) ?? {};
  return parentType?.getFields()[fieldName ?? '']?.args.map(({ name }) => name);
}

export const graphql: Transport = {
  name: 'graphql',
  handlerMarks: [RESOLVER_TYPE],
  keyRoots: { args: { parameter: PAYLOAD, isFromClient: true, namesIn: argumentsOf } },
  // Resolvers are called with parent, arguments, context and info.
  dataOf: (execution) => execution.getArgByIndex<unknown>(1),
  connectionOf(execution) {
    const { res, reply, req } = execution.getArgByIndex<QueryContext | undefined>(2) ?? {};
    const socket = req?.raw?.socket;
    const response = nodeResponse(res) ?? nodeResponse(reply) ?? nodeResponse(req?.res);
    return response ?? (typeof socket?.once === 'function' ? socket : undefined);
  },
  toException: queryExceptionOf,
  respond(error, host, app) {
    const exception = queryExceptionOf(error);
    const result: unknown = app.filterFor(exception)?.catch(exception, host);
    if (result !== undefined) return result;
    throw exception;
  },
};

/**
 * Puts the details into `extensions`, which every GraphQL server sends to the client. Apollo's driver writes the same
 * `originalError` there, and a `code` of its own.
 */
function queryExceptionOf(error: RedisLockError): HttpException {
  const exception = httpExceptionOf(error);
  const extensions = { code: error.code, status: responseFor(error).status, originalError: exception.getResponse() };
  return Object.assign(exception, { extensions });
}

/** True for a `@Subscription()` resolver. GraphQL iterates its result only after the interceptors have finished. */
export function isSubscription(method: object): boolean {
  return Reflect.getMetadata(RESOLVER_TYPE, method) === 'Subscription';
}

/** Whether the method resolves a field or a reference. Interceptors run for it only with `fieldResolverEnhancers`. */
export function isFieldResolver(method: object): boolean {
  return Reflect.hasMetadata(FIELD_RESOLVER, method) || Reflect.hasMetadata(REFERENCE_RESOLVER, method);
}

/** The resolvers that already convert lock errors. Keeps a class that several apps share from being wrapped twice. */
const mappingResolvers = new WeakSet<object>();

/**
 * Makes field resolvers throw lock errors in the form of GraphQL. By default Nest runs no filters for fields, and sends
 * the client the message of whatever they throw.
 */
export function mapErrorsOfFieldResolvers(modules: ModulesContainer, isSelected: (resolver: object) => boolean): void {
  for (const found of methodsOf(modules)) {
    const [, , method] = found;
    if (!isFieldResolver(method) || mappingResolvers.has(method)) continue;

    if (isSelected(method)) mappingResolvers.add(replaceMethod(found, callResolver));
  }
}

function callResolver(resolver: (...args: any[]) => unknown, self: unknown, args: unknown[]): unknown {
  try {
    const value: unknown = Reflect.apply(resolver, self, args);
    return isThenable(value) ? value.then(undefined, throwMapped) : value;
  } catch (error) {
    return throwMapped(error);
  }
}

function throwMapped(error: unknown): never {
  const lockError = unhandledLockErrorIn(error);
  if (lockError === undefined) throw error;

  logErrorResponse(lockError);
  throw queryExceptionOf(lockError);
}
