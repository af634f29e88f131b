import { NestFactory } from '@nestjs/core';
import { AppModule } from './app.module.js';

async function bootstrap() {
  const app = await NestFactory.create(AppModule);
  // Without this, SIGTERM ends the process at once, and cuts off the orders that hold a lock.
  app.enableShutdownHooks();
  // In a container, set HOST to 0.0.0.0.
  await app.listen(process.env.PORT ?? 3000, process.env.HOST ?? '127.0.0.1');
}

void bootstrap();
