import type { ServerResponse } from 'node:http';
import { Controller, Param, Post, Res } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';

@Controller('hooks')
export class HookController {
  /** The global pipe leaves a string as it is. */
  @Post(':id')
  @WithLock('hook:{params.id}', { wait: 0, onBusy: 'skip' })
  async receive(@Param('id') id: string, @Res() response: ServerResponse) {
    response.end(`received ${id}`);
  }

  /** The key uses the raw `params.id`, but the global pipe converts the ID to a number. */
  @Post('numbered/:id')
  @WithLock('hook:{params.id}', { wait: 0 })
  async numbered(@Param('id') id: number) {
    return id;
  }
}
