import { Injectable } from '@nestjs/common';
import { Cron, Timeout } from '@nestjs/schedule';
import { OnOneReplica, RedisLockService } from 'nestjs-redis-lock';

export abstract class Rates {
  abstract download(): Promise<void>;
}

@Injectable()
export class RatesJob {
  constructor(
    private readonly locks: RedisLockService,
    private readonly rates: Rates,
  ) {}

  @Cron('0 * * * *', { timeZone: 'UTC' })
  @OnOneReplica('rates', { catchUp: '1h', backendWait: '1h' })
  async run(): Promise<void> {
    await this.rates.download();
  }

  @Timeout(0)
  async runAtStartup(): Promise<void> {
    await this.locks.runNow('rates');
  }
}
