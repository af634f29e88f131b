import { subscribe, unsubscribe, type ChannelListener } from 'node:diagnostics_channel';
import type { LockAcquireMessage, LockChannels } from '../../api/interfaces/lock-events.interface.js';

/** The message of each channel. The tracing channel reports when an acquisition starts, and when its caller resumes. */
interface Messages extends Omit<LockChannels, 'nestjs-redis-lock:acquire'> {
  readonly 'tracing:nestjs-redis-lock:acquire:start': LockAcquireMessage;
  readonly 'tracing:nestjs-redis-lock:acquire:asyncEnd': LockAcquireMessage;
}

/** Listens to several channels. The returned function stops that. */
export function listen(listeners: {
  readonly [Name in keyof Messages]?: (message: Messages[Name]) => void;
}): () => void {
  const all = Object.entries(listeners) as [string, ChannelListener][];
  for (const [name, listener] of all) subscribe(name, listener);

  return () => all.forEach(([name, listener]) => unsubscribe(name, listener));
}
