import { Injectable } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';

/** Prices and discounts are in separate files, which cannot be updated in one atomic write. */
export abstract class Files {
  abstract read(name: string): Promise<number>;
  abstract write(name: string, value: number): Promise<void>;
}

@Injectable()
export class PriceList {
  constructor(private readonly files: Files) {}

  @WithLock('prices', { shared: true, onLost: 'reject' }) // with other readers; a lost lock is an error
  async quote(): Promise<number> {
    const price = await this.files.read('price');
    return price - (await this.files.read('discount'));
  }

  @WithLock('prices', { onLost: 'reject' }) // alone
  async change(price: number, discount: number): Promise<void> {
    await this.files.write('price', price);
    await this.files.write('discount', discount);
  }
}
