import { Controller, Post } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';
import { NightlyExport } from './nightly-export.js';

@Controller('admin/export') // add your guard for admins
export class ExportController {
  constructor(private readonly job: NightlyExport) {}

  @Post()
  @WithLock('export', { wait: 0 }) // the name of the job is the key of its lock
  async runNow(): Promise<void> {
    await this.job.run();
  }
}
