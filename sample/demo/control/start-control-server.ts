import { fileURLToPath } from 'node:url';
import { NestFactory } from '@nestjs/core';
import type { NestExpressApplication } from '@nestjs/platform-express';
import type { EventFeed } from './event-feed.js';
import type { Processes } from './processes.js';
import { proxyToShop } from './proxy-to-shop.js';
import { ControlModule } from './control.module.js';

const PAGE = fileURLToPath(new URL('../public', import.meta.url));

export async function startControlServer(
  port: number,
  processes: Processes,
  feed: EventFeed,
): Promise<NestExpressApplication> {
  const server = await NestFactory.create<NestExpressApplication>(ControlModule.for(processes, feed), {
    logger: ['error'],
    abortOnError: false,
    forceCloseConnections: true, // Each open page keeps its stream of events open.
  });
  // A shop that resumes after a freeze reuses its connections before it can notice that they were closed.
  server.getHttpServer().keepAliveTimeout = 0;
  server.use('/locks', proxyToShop(processes.shops, feed));
  server.useStaticAssets(PAGE);
  await server.listen(port, '127.0.0.1');
  return server;
}
