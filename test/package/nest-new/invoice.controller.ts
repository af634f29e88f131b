import { Controller, Get, Param, StreamableFile } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';

@Controller('invoices')
export class InvoiceController {
  readonly #currency = 'EUR';

  /** Observe wraps the controller in a proxy, and a proxy has no private members. */
  @Get(':id/currency')
  @WithLock('currency:{0}')
  async currency(@Param('id') _id: string) {
    return this.#currency;
  }

  @Get(':id/file')
  @WithLock('invoice:{0}')
  async download(@Param('id') id: string) {
    return new StreamableFile(Buffer.from(`invoice ${id}`), { type: 'text/plain' });
  }
}
