import { GoneException, Injectable } from '@nestjs/common';
import { CardTerminal } from './card-terminal.js';
import { StockStore } from './stock-store.js';

@Injectable()
export class ShopService {
  constructor(
    private readonly stock: StockStore,
    private readonly terminal: CardTerminal,
  ) {}

  stockOf(itemId: string): Promise<number> {
    return this.stock.read(itemId);
  }

  /** Without a lock, two calls at the same time sell the same item twice. */
  async sell(itemId: string, buyer: number, fencingToken?: number) {
    const stock = await this.stock.read(itemId, fencingToken);
    if (stock <= 0) throw new GoneException('Sold out.');

    await this.terminal.charge(buyer);

    // After a StaleWriterError, a real shop refunds the payment.
    await this.stock.write(itemId, stock - 1, fencingToken);
  }
}
