import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable } from '@nestjs/common';
import { ShopSetting } from '../shop-setting.js';
import { StageLink } from '../surroundings/stage-link.js';

/** Long enough for every other buyer to read the same stock, short enough to watch ten payments in a row. */
const BANK_MS = 200;

@Injectable()
export class CardTerminal {
  constructor(
    private readonly stage: StageLink,
    private readonly setting: ShopSetting,
  ) {}

  async charge(buyer: number): Promise<void> {
    const payment = { shop: this.setting.name, buyer };
    await this.stage.report({ type: 'charging', ...payment });
    await sleep(BANK_MS);
    await this.stage.report({ type: 'paid', ...payment });
  }
}
