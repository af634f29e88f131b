import { subscribe, tracingChannel, unsubscribe, type ChannelListener } from 'node:diagnostics_channel';
import type { LockAcquireMessage, LockChannels } from 'nestjs-redis-lock';
import { cleanUp } from './clean-up.js';

/** A published message, and its channel name without the `nestjs-redis-lock:` prefix. */
interface Heard {
  readonly on: string;
  readonly message: any;
}

/** All diagnostics channels except `acquire`, which is a tracing channel. */
const PLAIN_CHANNELS = Object.keys({
  'nestjs-redis-lock:held': true,
  'nestjs-redis-lock:released': true,
  'nestjs-redis-lock:lost': true,
  'nestjs-redis-lock:busy': true,
  'nestjs-redis-lock:refused': true,
  'nestjs-redis-lock:skipped': true,
  'nestjs-redis-lock:unprotected': true,
  'nestjs-redis-lock:job': true,
  'nestjs-redis-lock:relayed': true,
  'nestjs-redis-lock:backend-down': true,
  'nestjs-redis-lock:backend-up': true,
  'nestjs-redis-lock:wake-ups-refused': true,
} satisfies Record<Exclude<keyof LockChannels, 'nestjs-redis-lock:acquire'>, true>);

/** Listens to all channels until the end of the test, and collects the messages in their order. */
export class Listening {
  readonly heard: Heard[] = [];
  readonly #listen: ChannelListener = (message, name) =>
    void this.heard.push({ on: String(name).replace('nestjs-redis-lock:', ''), message });
  readonly #traced = Object.fromEntries(
    (['start', 'end', 'asyncStart', 'asyncEnd', 'error'] as const).map((event) => [
      event,
      (message: unknown) => void this.heard.push({ on: `acquire ${event}`, message }),
    ]),
  ) as Record<'start' | 'end' | 'asyncStart' | 'asyncEnd' | 'error', (message: unknown) => void>;
  readonly #acquire = tracingChannel<LockAcquireMessage, unknown>('nestjs-redis-lock:acquire');

  constructor() {
    for (const name of PLAIN_CHANNELS) subscribe(name, this.#listen);
    this.#acquire.subscribe(this.#traced);
    cleanUp(() => {
      for (const name of PLAIN_CHANNELS) unsubscribe(name, this.#listen);
      this.#acquire.unsubscribe(this.#traced);
    });
  }

  /** The messages on one channel. */
  on(name: string): any[] {
    return this.heard.filter(({ on }) => on === name).map(({ message }) => message as unknown);
  }
}
