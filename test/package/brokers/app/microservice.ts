import { Module, type LoggerService } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { MicroserviceOptions } from '@nestjs/microservices';
import { RedisLockModule } from 'nestjs-redis-lock';
import { LONG_TIMEOUTS } from '../../../support/timeouts.mjs';
import * as controllers from './controllers.js';
import { report, settings } from './protocol.js';
import { LockedProvider } from './work.js';

const { server, controller, redisUrl, wait, shutdownGrace } = settings;

@Module({
  imports: [
    RedisLockModule.forRoot({
      connection: redisUrl,
      commandTimeout: LONG_TIMEOUTS.commandTimeout,
      defaults: { ...LONG_TIMEOUTS.defaults, wait },
      shutdownGrace,
    }),
  ],
  controllers: [controllers[controller]].flat(),
  providers: [LockedProvider],
})
class AppModule {
  onModuleDestroy() {
    // The module's timeout of 250 ms is in the same process, so it comes first however busy the machine is.
    setTimeout(() => report('1 s of shutdown'), 1_000).unref();
  }
}

const logger: LoggerService = {
  log: () => undefined,
  warn: (message, ...rest) => report('warn', { text: String(message), logger: rest.at(-1) }),
  error: (message, ...rest) => report('error', { text: String(message), logger: rest.at(-1) }),
};

async function startStandalone(options: MicroserviceOptions): Promise<void> {
  const app = await NestFactory.createMicroservice(AppModule, { ...options, logger });
  await app.enableShutdownHooks(['SIGTERM']).listen();
}

async function startHybrid(options: MicroserviceOptions): Promise<void> {
  const app = await NestFactory.create(AppModule, { logger });
  app.connectMicroservice(options);
  await app.startAllMicroservices();
  await app.enableShutdownHooks(['SIGTERM']).listen(0, '127.0.0.1');
}

async function startReplica(): Promise<void> {
  const start = settings.isHybrid ? startHybrid : startStandalone;
  // Nest appends to the `groupId` in the options that it is given.
  await start(structuredClone(server));
  // Some transports only write their subscriptions at the end of this tick.
  setImmediate(() => report('ready'));
}

// The pipe closes if the process of the cases is killed.
process.stdin.on('end', () => process.exit(1)).resume();
await startReplica();
