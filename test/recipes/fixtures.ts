import { BullModule } from '@nestjs/bullmq';
import { uniqueKey } from '../support/unique-key.js';

export const DATABASE_ERROR = new Error('The database is down.');

export const queueModules = (name: string) => [
  BullModule.forRoot({ connection: { url: process.env.TEST_REDIS_URL ?? '' }, prefix: uniqueKey('bull') }),
  BullModule.registerQueue({ name }),
];

/** Another company's API, such as a bank's. It executes each idempotency key once, and any call without one. */
export class IdempotentProvider<T> {
  readonly executed: T[] = [];
  readonly #byKey = new Map<string, T>();

  /** Returns the first request with this key. */
  async execute(request: T, options?: { idempotencyKey: string }): Promise<T> {
    const earlier = options && this.#byKey.get(options.idempotencyKey);
    if (earlier !== undefined) return earlier;

    if (options) this.#byKey.set(options.idempotencyKey, request);
    this.executed.push(request);
    return request;
  }
}
