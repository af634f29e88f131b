/*
 * When a channel closes, RabbitMQ requeues its unacknowledged messages. amqplib does not tell which those are, so this
 * file watches the channel's `ack()`, and reads the settings of Nest's server. If it cannot tell, a message
 * counts as acknowledged and is handled. Checked against Nest 10.4, 11.1 and 12.6, which `test/package` runs.
 */
import { EMPTY, NEVER, type Observable } from 'rxjs';
import type { Broker } from './broker.interface.js';
import { rpcServers, type RpcServer } from './rpc-servers.js';

/** Of amqplib. */
interface Channel {
  ack: (message: object, allUpTo?: boolean) => void;
  ackAll: () => void;
  once: (event: 'close', listener: () => void) => unknown;
}

/** The part of Nest's `RmqContext` that is used here. */
interface RmqContext {
  getChannelRef?(): Partial<Channel> | undefined;
  getMessage?(): object;
}

const watches = new WeakMap<Channel, ChannelWatch>();

/** Returns `undefined` if the message did not arrive by RabbitMQ. */
export function rabbitMqOf(context: RmqContext, isEvent: boolean): Broker | undefined {
  const channel = context.getChannelRef?.();
  if (!isChannel(channel)) return undefined;

  const message = Object(context.getMessage?.()) as object;
  const watch = watches.get(channel) ?? new ChannelWatch(channel);
  watches.set(channel, watch);

  return {
    keepMessage: (onRecall) =>
      watch.onClose(() => {
        if (watch.requeues(message)) onRecall(new Error('Its channel has closed.'));
      }),
    // The sender of a request would take any end as its response. The next delivery has to send that. The price
    // is that Nest 12's `gracefulShutdown` will wait for its whole `gracePeriod`.
    leaveMessage: (): Observable<never> => (isEvent ? EMPTY : NEVER),
  };
}

function isChannel(value: Partial<Channel> | undefined): value is Channel {
  return [value?.ack, value?.ackAll, value?.once].every((member) => typeof member === 'function');
}

class ChannelWatch {
  readonly #server: RpcServer | undefined;
  readonly #acknowledged = new WeakSet<object>();
  readonly #closeListeners = new Set<() => void>();
  #acks: 'none yet' | 'one by one' | 'in bulk' = 'none yet';
  #isClosed = false;

  constructor(channel: Channel) {
    this.#server = rpcServers().find((server) => server.channel?.['_channel'] === channel);

    channel.ack = spyOn(channel.ack, (message, allUpTo) => this.#onAck(allUpTo ? undefined : message));
    channel.ackAll = spyOn(channel.ackAll, () => this.#onAck(undefined));
    channel.once('close', () => {
      this.#isClosed = true;
      for (const listener of this.#closeListeners) listener();
    });
  }

  /** Calls back at once if the channel has closed already. Returns a function that removes the listener. */
  onClose(listener: () => void): () => void {
    if (this.#isClosed) listener();
    else this.#closeListeners.add(listener);
    return () => this.#closeListeners.delete(listener);
  }

  /** Whether the message goes back into its queue when the channel closes. */
  requeues(message: object): boolean {
    if (this.#acks === 'in bulk' || this.#acknowledged.has(message)) return false;
    // Only a consumer with `noAck: false` may acknowledge.
    if (this.#server === undefined) return this.#acks === 'one by one';

    const { noAck, queueOptions } = this.#server;
    const endsWithConsumer = queueOptions?.exclusive === true || queueOptions?.autoDelete === true;
    return noAck === false && !endsWithConsumer;
  }

  /** @param message - `undefined` for several messages at once. */
  #onAck(message: object | undefined): void {
    if (message === undefined) this.#acks = 'in bulk';
    else this.#acknowledged.add(Object(message) as object);

    if (this.#acks === 'none yet') this.#acks = 'one by one';
  }
}

/** A Proxy keeps the properties of the method, which may be a mock in the app's tests. */
function spyOn<A extends unknown[]>(method: (...args: A) => unknown, onReturn: (...args: A) => void): typeof method {
  return new Proxy(method, {
    apply(target, self, args: A) {
      const result: unknown = Reflect.apply(target, self, args);
      onReturn(...args);
      return result;
    },
  });
}
