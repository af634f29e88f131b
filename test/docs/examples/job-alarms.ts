import { Injectable, Logger } from '@nestjs/common';
import { RedisLockService } from 'nestjs-redis-lock';

@Injectable()
export class JobAlarms {
  constructor(locks: RedisLockService) {
    locks.events$.subscribe((event) => {
      if (event.type === 'job' && event.outcome === 'failed') Logger.error(`${event.label} failed`, 'JobAlarms');
    });
  }
}
