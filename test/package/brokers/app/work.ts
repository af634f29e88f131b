import { Injectable } from '@nestjs/common';
import { RmqContext } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { report, settings } from './protocol.js';

export interface Order {
  readonly id?: string;
  /** Selects the handler, in tests that send several messages at once. */
  readonly route?: string;
}

export function acknowledge(context: unknown): void {
  if (settings.acknowledges && context instanceof RmqContext) context.getChannelRef().ack(context.getMessage());
}

/** The body of each locked method. */
export function work(context?: unknown, { route = '' }: Order = {}) {
  report('run', { text: route });
  acknowledge(context);
  return 'result';
}

@Injectable()
export class LockedProvider {
  @WithLock('order:{0.id}')
  async pay(order: Order, context: unknown) {
    return work(context, order);
  }
}
