import type { ArgumentsHost } from '@nestjs/common';
import type { RedisLockError } from '../../errors/redis-lock.error.js';
import { responseFor, type GrpcStatus } from './error-responses.js';
import type { Closable } from './transport.interface.js';

/** The entry of the metadata in which clients find the code of a lock error. */
const CODE_KEY = 'lock-code';

type Metadata = { set(key: string, value: string): void };

/**
 * The part of a call of @grpc/grpc-js that is used here. The package belongs to the app, so a call is recognised by its
 * shape.
 */
export interface GrpcCall {
  readonly cancelled: boolean;
  readonly metadata: Metadata & { readonly constructor: new () => Metadata };
  sendMetadata(metadata: unknown): void;
  on(event: 'cancelled', listener: () => void): unknown;
  emit(event: 'error', answer: GrpcResponse): unknown;
}

/** What the server reads from an error. */
export type GrpcResponse = { readonly code: GrpcStatus; readonly message: string; readonly metadata: object };

/** The call that a microservice answers; `undefined` if it did not come by gRPC. */
export function grpcCallOf(host: ArgumentsHost): GrpcCall | undefined {
  const call = host.getArgByIndex<unknown>(2);
  return isGrpcCall(call) ? call : rawCallOf(host);
}

/**
 * The call of a handler under `@GrpcStreamCall()`. Such a handler gets the call as its argument and answers by it:
 * errors that it throws reach no client.
 */
export function rawCallOf(host: ArgumentsHost): GrpcCall | undefined {
  const call = host.getArgByIndex<unknown>(0);
  return isGrpcCall(call) ? call : undefined;
}

export function grpcResponse(call: GrpcCall, error: RedisLockError): GrpcResponse {
  const { grpc, message } = responseFor(error);
  const metadata = new call.metadata.constructor();
  metadata.set(CODE_KEY, error.code);
  return { code: grpc, message, metadata };
}

/** Makes a cancelled call look like a connection that closes. */
export function connectionOfCall(call: GrpcCall): Closable {
  return { destroyed: call.cancelled, once: (_close, listener) => call.on('cancelled', listener) };
}

function isGrpcCall(value: unknown): value is GrpcCall {
  const { sendMetadata, on, metadata } = (value ?? {}) as Readonly<Record<string, unknown>>;
  const { set } = (metadata ?? {}) as Readonly<Record<string, unknown>>;
  return [sendMetadata, on, set].every((method) => typeof method === 'function');
}
