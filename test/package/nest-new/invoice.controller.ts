import { setTimeout as sleep } from 'node:timers/promises';
import { Controller, Get, Param, Res, StreamableFile } from '@nestjs/common';
import type { Response } from 'express';
import { WithLock } from 'nestjs-redis-lock';

const render = async (id: string) => `invoice ${id}`;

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
    return new StreamableFile(Buffer.from(await render(id)), { type: 'text/plain' });
  }

  @Get(':id/sent')
  @WithLock('invoice:{0}')
  async send(@Param('id') id: string, @Res() response: Response) {
    response.type('text').send(await render(id));
  }

  @Get(':id/sent-early')
  @WithLock('invoice:{0}')
  async sendAndGoOn(@Param('id') id: string, @Res() response: Response) {
    response.type('text').send(await render(id));
    await sleep(500); // work after the response
  }

  @Get(':id/text')
  @WithLock('invoice:{0}')
  async text(@Param('id') id: string, @Res({ passthrough: true }) response: Response) {
    response.type('text');
    return render(id); // not response.send(): Nest sends the result after the release
  }
}
