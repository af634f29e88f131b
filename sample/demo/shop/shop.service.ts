import { GoneException, Injectable } from '@nestjs/common';
import { StockStore } from '../books/stock-store.js';
import { ShopSetting } from '../shop-setting.js';
import { CardTerminal } from './card-terminal.js';

@Injectable()
export class ShopService {
  constructor(
    private readonly stock: StockStore,
    private readonly terminal: CardTerminal,
    private readonly setting: ShopSetting,
  ) {}

  /** Without a lock, two calls at the same time sell the same item twice. */
  async sell(itemId: string, buyer: number, fencingToken?: number) {
    const stock = await this.stock.read(itemId, fencingToken);
    if (stock === 0) throw new GoneException('Sold out.');

    await this.terminal.charge(buyer);

    const order = { buyer, shop: this.setting.name, fencingToken };
    await this.stock.write(itemId, stock - 1, order);
  }
}
