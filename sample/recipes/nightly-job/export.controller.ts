import { BadRequestException, ConflictException, Controller, Param, Post } from '@nestjs/common';
import { RedisLockService } from 'nestjs-redis-lock';

@Controller('admin/export') // add your guard for admins
export class ExportController {
  constructor(private readonly locks: RedisLockService) {}

  @Post(':day')
  async runAgain(@Param('day') day: string): Promise<void> {
    const due = new Date(`${day}T22:00:00Z`);
    if (Number.isNaN(due.getTime())) throw new BadRequestException('Write the day as 2030-01-31.');

    const outcome = await this.locks.runNow('daily-export', { due });
    if (!outcome.ran) throw new ConflictException(`The export has not run: ${outcome.reason}.`);
  }
}
