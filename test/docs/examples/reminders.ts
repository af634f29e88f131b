import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { OnOneReplica } from 'nestjs-redis-lock';

@Injectable()
export class Reminders {
  @Cron('*/10 * * * * *') // every ten seconds
  @OnOneReplica('reminders')
  async send() {
    console.log(`process ${process.pid} sends the reminders`);
  }
}
