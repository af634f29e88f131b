import { subscribe, unsubscribe, type ChannelListener } from 'node:diagnostics_channel';
import { Injectable, type BeforeApplicationShutdown, type OnModuleInit } from '@nestjs/common';
import type { LockChannels, LockHeldMessage, LockLostMessage } from 'nestjs-redis-lock';
import { SHOP_NAME } from './shop-name.js';
import { StageLink } from './stage-link.js';

const CHANNELS = ['held', 'released', 'lost'] as const;
/** The label of a lock under `@WithLock()` is its template. */
const LABEL = 'item:{0}';

/** Reports what happens to the lock in this process, from the events of the library. */
@Injectable()
export class LockWatch implements OnModuleInit, BeforeApplicationShutdown {
  private readonly listeners = CHANNELS.map((type) => {
    const name: keyof LockChannels = `nestjs-redis-lock:${type}`;
    const listener: ChannelListener = (message) => this.report(type, message as LockHeldMessage);
    return [name, listener] as const;
  });

  constructor(private readonly stage: StageLink) {}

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
    this.stage.report(event).catch(() => undefined); // The launcher has died, and this process is about to end.
  }
}
