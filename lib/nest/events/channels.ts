import type { AsyncLocalStorage } from 'node:async_hooks';
import { channel, tracingChannel, type Channel, type ChannelListener } from 'node:diagnostics_channel';
import type { LockAcquireMessage, LockEventType } from '../../api/interfaces/lock-events.interface.js';
import { lockLog } from './redis-lock.logger.js';

const GUARDED = Symbol.for('nestjs-redis-lock:guarded');

/**
 * Node's private `_subscribers` exists while the channel has listeners or stores. Node's `publish()` reads the same
 * list.
 */
type SharedChannel = Channel & { [GUARDED]?: true; readonly _subscribers?: readonly ChannelListener[] };

/**
 * Returns the channel of this name. Node rethrows the error of a listener in the next tick, which would end the
 * process. So this channel calls its listeners itself, and logs the first error.
 */
function guardedChannel(name: string): Channel {
  const guarded: SharedChannel = channel(name);
  // Several copies of this package share the channel.
  if (guarded[GUARDED] === true) return guarded;

  let hasFailed = false;
  const onFailure = (error: unknown): void => {
    if (!hasFailed) lockLog.listenerFailed(name, error);
    hasFailed = true;
  };

  const guard =
    <Args extends unknown[]>(call: (...args: Args) => unknown) =>
    (...args: Args): unknown => {
      try {
        const result = call(...args);
        if (result instanceof Promise) result.catch(onFailure);
        return result;
      } catch (error) {
        onFailure(error);
        return undefined;
      }
    };

  /** Node changes the prototype of the channel when the first listener is added, and when the last is removed. */
  const inherited = (): Channel => Object.getPrototypeOf(guarded) as Channel;

  return Object.defineProperties(guarded, {
    [GUARDED]: { value: true },
    publish: {
      value: (message: unknown) => {
        if (guarded._subscribers === undefined) inherited().publish.call(guarded, message);
        else for (const listener of guarded._subscribers) guard(listener)(message, name);
      },
    },
    bindStore: {
      value: (store: AsyncLocalStorage<unknown>, transform?: (message: unknown) => unknown) =>
        inherited().bindStore.call(guarded, store, transform && guard(transform)),
    },
  });
}

const TRACED = 'nestjs-redis-lock:acquire';
for (const event of ['start', 'end', 'asyncStart', 'asyncEnd', 'error']) guardedChannel(`tracing:${TRACED}:${event}`);

/** The tracing channel of calls that acquire a lock. */
export const ACQUIRE = tracingChannel<LockAcquireMessage, unknown>(TRACED);

/** The channel for one type of event. */
export function channelOf(name: LockEventType): Channel {
  return guardedChannel(`nestjs-redis-lock:${name}`);
}
