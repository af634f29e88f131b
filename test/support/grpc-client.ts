import { join } from 'node:path';
import {
  credentials,
  loadPackageDefinition,
  type ClientReadableStream,
  type Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';

export const PROTO = { package: 'orders', protoPath: join(import.meta.dirname, 'orders.proto') };

/** The error that a gRPC client got instead of a response. */
export interface GrpcRefusal {
  readonly status: number;
  readonly message: string;
  readonly metadata: Readonly<Record<string, unknown>>;
}

export interface GrpcCall<T> {
  readonly response: Promise<T>;
  cancel(): void;
}

export interface GrpcClient {
  call(method: string, id: string): GrpcCall<{ readonly key: string }>;
  /** Calls a streaming method. The response is the list of all messages, or rejects with the stream's error. */
  stream(method: string, id: string): GrpcCall<unknown[]>;
  close(): void;
}

type Callback = (error: ServiceError | null, response: { readonly key: string }) => void;

/** Creates a plain `@grpc/grpc-js` client, without Nest's client wrapper. */
export function grpcClient(url: string): GrpcClient {
  const { orders } = loadPackageDefinition(loadSync(PROTO.protoPath)) as any;
  const client = new orders.Orders(url, credentials.createInsecure());
  return {
    call: (method, id) => {
      let cancel = (): void => undefined;
      const response = new Promise<{ readonly key: string }>((resolve, reject) => {
        const done: Callback = (error, value) => (error === null ? resolve(value) : reject(refusal(error)));
        const call = client[method]({ id }, done);
        cancel = () => call.cancel();
      });
      return { response, cancel };
    },
    stream: (method, id) => {
      const isTwoWay = client[method].requestStream as boolean;
      const call: ClientReadableStream<unknown> & { write?: (message: object) => void; end?: () => void } = isTwoWay
        ? client[method]()
        : client[method]({ id });
      call.write?.({ id });
      call.end?.();
      const response = new Promise<unknown[]>((resolve, reject) => {
        const values: unknown[] = [];
        call.on('data', (value) => void values.push(value));
        call.on('error', (error: ServiceError) => reject(refusal(error)));
        call.on('end', () => resolve(values));
      });
      return { response, cancel: () => call.cancel() };
    },
    close: () => client.close(),
  };
}

function refusal({ code, details, metadata }: ServiceError): Error & GrpcRefusal {
  return Object.assign(new Error(details), { status: code, metadata: appMetadata(metadata) });
}

/** Returns the metadata that the app has set, without the standard `content-type` and `date` headers. */
function appMetadata(metadata: Metadata): Record<string, unknown> {
  const { 'content-type': _type, date: _date, ...others } = metadata.getMap();
  return others;
}
