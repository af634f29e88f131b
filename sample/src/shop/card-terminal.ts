import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable, Logger } from '@nestjs/common';

/** Long enough for every other buyer to read the same stock, short enough to watch ten payments in a row. */
const PAYMENT_MS = 200;

/** Stands for a payment provider. It only takes its time. */
@Injectable()
export class CardTerminal {
  async charge(buyer: number): Promise<void> {
    await sleep(PAYMENT_MS);
    Logger.log(`Buyer ${buyer} has paid.`, CardTerminal.name);
  }
}
