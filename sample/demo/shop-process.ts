import type { AddressInfo } from 'node:net';
import { NestFactory } from '@nestjs/core';
import type { NestExpressApplication } from '@nestjs/platform-express';
import { AppModule } from './app.module.js';
import { ShopSetting } from './shop-setting.js';

const { name, stageUrl, redisUrl } = JSON.parse(process.env.SHOP_SETTING ?? '') as ShopSetting;

const app = await NestFactory.create<NestExpressApplication>(AppModule.for(new ShopSetting(name, stageUrl, redisUrl)), {
  logger: ['error'], // The launcher reports an outage of Redis, once for all shops.
  abortOnError: false,
});

let closing: Promise<void> | undefined;
const close = (): void => {
  closing ??= app.close().finally(() => process.exit());
  // Node closes idle connections only once, and keeps those that become idle later.
  setInterval(() => app.getHttpServer().closeIdleConnections(), 50);
};
process.on('SIGTERM', close);
process.on('disconnect', close); // The launcher has died.

const server = await app.listen(0, '127.0.0.1');
process.send?.((server.address() as AddressInfo).port);
