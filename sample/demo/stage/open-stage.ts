import { fileURLToPath } from 'node:url';
import { NestFactory } from '@nestjs/core';
import type { NestExpressApplication } from '@nestjs/platform-express';
import type { News } from './news.js';
import type { Parts } from './parts.js';
import { passToShop } from './pass-to-shop.js';
import { StageModule } from './stage.module.js';

const PAGE = fileURLToPath(new URL('../public', import.meta.url));

export async function openStage(port: number, parts: Parts, news: News): Promise<NestExpressApplication> {
  const stage = await NestFactory.create<NestExpressApplication>(StageModule.for(parts, news), {
    logger: ['error'],
    abortOnError: false,
    forceCloseConnections: true, // Each open page keeps its stream of events open.
  });
  stage.use('/locks', passToShop(parts.shops, news));
  stage.useStaticAssets(PAGE);
  await stage.listen(port, '127.0.0.1');
  return stage;
}
