import { EventEmitter, once } from 'node:events';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule } from 'nestjs-redis-lock';
import { Feed, PriceFeed } from './price-feed.js';

/** Two replicas start, and the leader shuts down. */
export async function show(redisUrl: string, say: (line: string) => void): Promise<void> {
  const leaders = new EventEmitter();
  const start = (name: string) => {
    const feed: Feed = {
      async run(signal) {
        say(`${name} leads`);
        leaders.emit(name);
        await once(signal, 'abort');
        say(`${name} stops`);
      },
    };
    const module = {
      module: class FeedModule {},
      imports: [RedisLockModule.forRoot({ connection: redisUrl })],
      providers: [PriceFeed, { provide: Feed, useValue: feed }],
    };
    return NestFactory.createApplicationContext(module, { logger: ['error', 'warn'] });
  };
  const [firstLeads, secondLeads] = [once(leaders, 'replica 1'), once(leaders, 'replica 2')];
  const first = await start('replica 1');
  await firstLeads;
  const second = await start('replica 2');
  await first.close();
  await secondLeads;
  await second.close();
}
