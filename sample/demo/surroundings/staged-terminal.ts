import { Injectable } from '@nestjs/common';
import { CardTerminal } from '../../src/shop/card-terminal.js';
import { SHOP_NAME } from './shop-name.js';
import { StageLink } from './stage-link.js';

/** Shows each payment on the page. The page's process may delay its response, which makes the payment slow. */
@Injectable()
export class StagedTerminal extends CardTerminal {
  constructor(private readonly stage: StageLink) {
    super();
  }

  override async charge(buyer: number): Promise<void> {
    const payment = { shop: SHOP_NAME, buyer };
    await this.stage.report({ type: 'charging', ...payment });
    await super.charge(buyer);
    await this.stage.report({ type: 'paid', ...payment });
  }
}
