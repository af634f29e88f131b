import type { INestApplication } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ExpressAdapter } from '@nestjs/platform-express';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { ArticleModule } from './article.module.js';

const ADAPTERS = { Express: ExpressAdapter, Fastify: FastifyAdapter };

/** A client tries to save and print an article whose lock is already held. */
export async function show(redisUrl: string, say: (line: string) => void): Promise<void> {
  const module = {
    module: class RootModule {},
    imports: [RedisLockModule.forRoot({ connection: redisUrl }), ArticleModule],
  };
  for (const [name, Adapter] of Object.entries(ADAPTERS)) {
    const app = await NestFactory.create(module, new Adapter(), { logger: ['error', 'warn'] });
    try {
      await app.listen(0, '127.0.0.1');
      const lock = await app.get(RedisLockService).acquire('article:7');
      say(`${name}, save:  ${await send(app, 'PUT', 'articles/7')}`);
      say(`${name}, print: ${await send(app, 'POST', 'articles/7/prints')}`);
      await lock.release();
    } finally {
      await app.close();
    }
  }
}

async function send(app: INestApplication, method: string, path: string): Promise<string> {
  const response = await fetch(`${await app.getUrl()}/${path}`, { method });
  const retryAfter = response.headers.get('retry-after');
  const hint = retryAfter === null ? '' : ` (again in ${retryAfter} s)`;
  return `${response.status}${hint} ${await response.text()}`;
}
