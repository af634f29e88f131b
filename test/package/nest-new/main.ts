// The file that `nest new` writes, with shutdown hooks, validation and sessions. It listens on loopback, and prints its
// address.
import { ValidationPipe } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisStore } from 'connect-redis';
import session from 'express-session';
import { createClient } from 'redis';
import { AppModule, ObserveInstrument } from './app.module.js';
import { ErrorsInterceptor } from './errors.interceptor.js';

async function bootstrap() {
  const app = await NestFactory.create(AppModule, { instrument: ObserveInstrument });
  app.enableShutdownHooks();
  app.useGlobalPipes(new ValidationPipe({ transform: true, whitelist: true }));
  app.useGlobalInterceptors(new ErrorsInterceptor());

  const store = new RedisStore({ client: await createClient({ url: process.env.REDIS_URL }).connect() });
  app.use(session({ store, secret: 'of a test', resave: false, saveUninitialized: false }));

  await app.listen(process.env.PORT ?? 3000, '127.0.0.1');
  console.log('listens on', await app.getUrl());
}
await bootstrap();
