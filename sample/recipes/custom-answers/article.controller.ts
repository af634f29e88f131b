import { Controller, Param, Post, Put } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';

@Controller('articles/:id')
export class ArticleController {
  @Put()
  @WithLock('article:{0}', { wait: 0 }) // if the lock is already held, the filter responds
  async save(@Param('id') id: string) {
    return { id, state: 'saved' };
  }

  @Post('prints')
  @WithLock('article:{0}', { wait: 0, onBusy: ({ args: [id] }) => ({ id, state: 'in print already' }) })
  async print(@Param('id') id: string) {
    return { id, state: 'printed' };
  }
}
