import type { Receipt } from './receipts.js';

/** The company that charges cards. */
export abstract class CardProvider {
  /** Charges once for each idempotency key, and returns the first receipt to a retry. */
  abstract charge(cents: number, options: { idempotencyKey: string }): Promise<Receipt>;
}
