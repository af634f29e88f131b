import type { ExceptionFilter } from '@nestjs/common';
import { EXCEPTION_FILTERS_METADATA } from '@nestjs/common/constants.js';
import type { ModulesContainer } from '@nestjs/core';
import { classesOf } from '../reflection/discovery.js';
import { GATEWAY, getMetadataList, PAYLOAD, SOCKET_MESSAGE } from '../reflection/nest-metadata.js';
import { messageResponse, tagAsLockError } from './error-responses.js';
import type { Transport } from './transport.interface.js';

/** The event by which Nest sends exceptions to clients. */
const EVENT = 'exception';

/** The `readyState` of a WebSocket when it emits `close`. */
const CLOSED = 3;

/** A Socket.IO client sends with `emit()`. A plain WebSocket sends with `send()`, and its `emit()` is local. */
interface SocketClient {
  readonly readyState?: unknown;
  /** Socket.IO has this in place of `readyState`. */
  readonly connected?: unknown;
  send?(text: string): void;
  emit?(event: string, data: unknown): void;
}

export const ws: Transport = {
  name: 'ws',
  handlerMarks: [SOCKET_MESSAGE],
  keyRoots: { data: { parameter: PAYLOAD, isFromClient: true, isValue: true } },
  dataOf: (execution) => execution.switchToWs().getData<unknown>(),
  // Nest itself unsubscribes from the handlers of a WebSocket that closes.
  connectionOf: () => undefined,
  hasClientLeft(execution) {
    const { connected, readyState } = execution.switchToWs().getClient<SocketClient | undefined>() ?? {};
    return connected === false || readyState === CLOSED;
  },
  async toException(error) {
    try {
      // The package is optional. Bundlers need a literal name, and only tolerate a missing package inside `try`.
      const { WsException } = await import('@nestjs/websockets');
      return tagAsLockError(error, new WsException(messageResponse(error)));
    } catch {
      return error;
    }
  },
  // Sends what Nest sends for a `WsException`. The class is avoided, because the app may have two copies of it.
  respond(error, host) {
    const client = host.switchToWs().getClient<SocketClient | undefined>();
    const data = messageResponse(error);

    if (typeof client?.readyState === 'number' && typeof client.send === 'function') {
      client.send(JSON.stringify({ event: EVENT, data }));
    } else {
      client?.emit?.(EVENT, data);
    }
  },
};

/** Nest has no global filters for gateways, so each gateway gets the filter. Nest tries the gateway's own first. */
export function addToGateways(modules: ModulesContainer, filter: ExceptionFilter): void {
  const FilterClass = filter.constructor as new () => ExceptionFilter;

  for (const type of classesOf(modules)) {
    if (!Reflect.hasMetadata(GATEWAY, type)) continue;

    // Another app of this process may have added its filter to the class.
    const others = getMetadataList(type, EXCEPTION_FILTERS_METADATA).filter((other) => !(other instanceof FilterClass));
    Reflect.defineMetadata(EXCEPTION_FILTERS_METADATA, [filter, ...others], type);
  }
}
