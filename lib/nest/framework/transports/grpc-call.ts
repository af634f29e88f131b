import type { ArgumentsHost } from '@nestjs/common';
import type { RedisLockError } from '../../../api/errors/redis-lock.error.js';
import { responseFor, type GrpcStatus } from './error-responses.js';
import type { Closable } from './transport.interface.js';

/** The key in the gRPC metadata under which clients find the code of a lock error. */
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
  emit(event: 'error', response: GrpcResponse): unknown;
}

/** The fields that the gRPC server reads from an error. */
export type GrpcResponse = { readonly code: GrpcStatus; readonly message: string; readonly metadata: object };

/** Returns `undefined` if the message did not arrive by gRPC. */
export function grpcCallOf(host: ArgumentsHost): GrpcCall | undefined {
  const call = host.getArgByIndex<unknown>(2);
  return isGrpcCall(call) ? call : rawCallOf(host);
}

/**
 * Returns the gRPC call if the handler uses `@GrpcStreamCall()`. That kind of handler receives the call as its first
 * argument, and responds through it. Errors that it throws never reach the client.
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

/** Adapts a call so that its cancellation looks like a connection that closes. */
export function connectionOfCall(call: GrpcCall): Closable {
  return { destroyed: call.cancelled, once: (_close, listener) => call.on('cancelled', listener) };
}

export function isGrpcCall(value: unknown): value is GrpcCall {
  const { sendMetadata, on, metadata } = (value ?? {}) as Readonly<Record<string, unknown>>;
  const { set } = (metadata ?? {}) as Readonly<Record<string, unknown>>;
  return [sendMetadata, on, set].every((method) => typeof method === 'function');
}
