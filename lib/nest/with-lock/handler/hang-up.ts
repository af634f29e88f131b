import type { ExecutionContext } from '@nestjs/common';
import { CancellationToken, type AbortListener } from '../../../util/cancellation-token.js';
import { closeOf } from '../../framework/transports/connection-close.js';
import { CLIENT_GONE } from '../../framework/transports/http.transport.js';
import type { Closable } from '../../framework/transports/transport.interface.js';
import { isDisconnected, transportOf } from '../../framework/transports/transports.js';

/**
 * For each connection, its requests that wait for a lock. A request is removed when its wait ends, because the
 * connection may outlive it.
 */
const waitingByConnection = new WeakMap<Closable, Set<HangUp>>();

/**
 * Aborts when a request's client has disconnected. Most requests get their lock without waiting, so the connection is
 * only watched once the engine adds an abort listener.
 */
export class HangUp extends CancellationToken {
  #waiting: Set<HangUp> | undefined;

  constructor(private readonly execution: ExecutionContext) {
    super();
  }

  override get aborted(): boolean {
    return super.aborted || isDisconnected(this.execution);
  }

  override get reason(): unknown {
    return CLIENT_GONE;
  }

  override addEventListener(type: 'abort', listener: AbortListener): void {
    super.addEventListener(type, listener);

    const connection = transportOf(this.execution)?.connectionOf(this.execution);
    if (connection !== undefined) this.#waiting ??= waitingOn(connection).add(this);
  }

  /** Call this after each acquisition, because a connection may outlive its requests. */
  stopWatching(): void {
    this.#waiting?.delete(this);
    this.#waiting = undefined;
  }
}

function waitingOn(connection: Closable): Set<HangUp> {
  const known = waitingByConnection.get(connection);
  if (known !== undefined) return known;

  const waiting = new Set<HangUp>();
  waitingByConnection.set(connection, waiting);
  void closeOf(connection).then(() => waiting.forEach((hangUp) => hangUp.cancel(CLIENT_GONE)));
  return waiting;
}
