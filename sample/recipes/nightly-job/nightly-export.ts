import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { OnOneReplica } from 'nestjs-redis-lock';
import { Warehouse } from './warehouse.js';

@Injectable()
export class NightlyExport {
  constructor(private readonly warehouse: Warehouse) {}

  @Cron('0 3 * * *', { timeZone: 'UTC' })
  @OnOneReplica('export')
  async run(): Promise<void> {
    await this.warehouse.exportOrders();
  }
}
