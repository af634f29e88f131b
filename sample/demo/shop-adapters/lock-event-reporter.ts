import { subscribe, unsubscribe, type ChannelListener } from 'node:diagnostics_channel';
import { Injectable, type BeforeApplicationShutdown, type OnModuleInit } from '@nestjs/common';
import type { LockChannels, LockHeldMessage, LockLostMessage } from 'nestjs-redis-lock';
import { SHOP_NAME } from './shop-name.js';
import { ControlClient } from './control-client.js';

const CHANNELS = ['held', 'released', 'lost'] as const;
/** `@WithLock()` uses its key template as the lock's label. */
const LABEL = 'item:{0}';

/** Forwards the library's events about this process's item lock to the control server. */
@Injectable()
export class LockEventReporter implements OnModuleInit, BeforeApplicationShutdown {
  private readonly listeners = CHANNELS.map((type) => {
    const name: keyof LockChannels = `nestjs-redis-lock:${type}`;
    const listener: ChannelListener = (message) => this.report(type, message as LockHeldMessage);
    return [name, listener] as const;
  });

  constructor(private readonly control: ControlClient) {}

  onModuleInit(): void {
    for (const [name, listener] of this.listeners) subscribe(name, listener);
  }

  beforeApplicationShutdown(): void {
    for (const [name, listener] of this.listeners) unsubscribe(name, listener);
  }

  private report(type: (typeof CHANNELS)[number], message: LockHeldMessage): void {
    if (message.label !== LABEL) return;
    const hold = { shop: SHOP_NAME, fencingToken: message.fencingToken };
    const event = type === 'lost' ? { type, ...hold, reason: (message as LockLostMessage).reason } : { type, ...hold };
    this.control.report(event).catch(() => undefined); // The launcher has died, and this process is about to end.
  }
}
