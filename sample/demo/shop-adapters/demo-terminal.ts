import { Injectable } from '@nestjs/common';
import { CardTerminal } from '../../src/shop/card-terminal.js';
import { SHOP_NAME } from './shop-name.js';
import { ControlClient } from './control-client.js';

/** Shows each payment on the page. The control server can slow a payment down by delaying its response. */
@Injectable()
export class DemoTerminal extends CardTerminal {
  constructor(private readonly control: ControlClient) {
    super();
  }

  override async charge(buyer: number): Promise<void> {
    const payment = { shop: SHOP_NAME, buyer };
    await this.control.report({ type: 'charging', ...payment });
    await super.charge(buyer);
    await this.control.report({ type: 'paid', ...payment });
  }
}
