// The file that `nest new` writes, with shutdown hooks. It listens on loopback, and prints its address.
import { NestFactory } from '@nestjs/core';
import { AppModule, ObserveInstrument } from './app.module.js';

async function bootstrap() {
  const app = await NestFactory.create(AppModule, { instrument: ObserveInstrument });
  app.enableShutdownHooks();
  await app.listen(process.env.PORT ?? 3000, '127.0.0.1');
  console.log('listens on', await app.getUrl());
}
await bootstrap();
