import type { ExecutionContext, HttpException } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import type { RedisLockError } from '../../errors/redis-lock.error.js';
import { methodsOf, replaceMethod } from '../discovery.js';
import { FIELD_MARKS, PAYLOAD, RESOLVER_TYPE } from '../nest-metadata.js';
import { isThenable } from '../thenable.js';
import { responseFor, reportRefusal, unhandledLockErrorIn } from './error-responses.js';
import { httpExceptionOf, nodeResponse, type HttpResponse } from './http.transport.js';
import type { Closable, Transport } from './transport.interface.js';

/**
 * The context of a query, which the app makes. It has the request or the response by names that are usual with Apollo
 * and Mercurius.
 */
interface QueryContext {
  readonly res?: HttpResponse;
  readonly reply?: HttpResponse;
  /** Express' request knows its response, Fastify's only its socket. */
  readonly req?: { readonly res?: HttpResponse; readonly raw?: { readonly socket?: Closable } };
}

/** What GraphQL knows of the field that a resolver makes. */
type FieldInfo = { fieldName: string; parentType: { getFields(): Record<string, { args: { name: string }[] }> } };

/** The arguments that the schema has. */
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
    const answer: unknown = app.filterFor(exception)?.catch(exception, host);
    if (answer !== undefined) return answer;
    throw exception;
  },
};

/**
 * All implementations of GraphQL send `extensions`. Apollo's driver puts the same `originalError` there, and a `code`
 * of its own.
 */
function queryExceptionOf(error: RedisLockError): HttpException {
  const exception = httpExceptionOf(error);
  const extensions = { code: error.code, status: responseFor(error).status, originalError: exception.getResponse() };
  return Object.assign(exception, { extensions });
}

/** Whether the method is a subscription. What that returns is iterated after the interceptors are done. */
export function isSubscription(method: object): boolean {
  return Reflect.getMetadata(RESOLVER_TYPE, method) === 'Subscription';
}

/** Whether the method resolves a field or a reference. Interceptors run for it only with `fieldResolverEnhancers`. */
export function isFieldResolver(method: object): boolean {
  return FIELD_MARKS.some((key) => Reflect.hasMetadata(key, method));
}

/** The resolvers that `answerFields()` made. A class that several apps of this process have is changed once. */
const answering = new WeakSet<object>();

/**
 * Makes field resolvers throw lock errors in the form of GraphQL. Nest asks no filter about fields unless the app says
 * so, and sends the client the message of whatever they throw.
 *
 * @param isAnswered - whether this resolver should do so.
 */
export function answerFields(modules: ModulesContainer, isAnswered: (resolver: object) => boolean): void {
  const refuse = (error: unknown): never => {
    const lockError = unhandledLockErrorIn(error);
    if (lockError === undefined) throw error;
    reportRefusal(lockError);
    throw queryExceptionOf(lockError);
  };
  const answer = (resolver: (...args: any[]) => unknown, self: unknown, args: unknown[]): unknown => {
    try {
      const value: unknown = Reflect.apply(resolver, self, args);
      return isThenable(value) ? value.then(undefined, refuse) : value;
    } catch (error) {
      return refuse(error);
    }
  };
  for (const found of methodsOf(modules)) {
    const [, , method] = found;
    if (isFieldResolver(method) && !answering.has(method) && isAnswered(method)) {
      answering.add(replaceMethod(found, answer));
    }
  }
}
