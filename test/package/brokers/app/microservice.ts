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
    // This timer is in the same process as the shutdown's 250 ms request timeout, so it fires later even under load.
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
  // Pass a copy, because Nest appends a suffix to the `groupId` in the options that it is given.
  await start(structuredClone(server));
  // Wait before reporting, because some transports only send their subscriptions at the end of this tick.
  setImmediate(() => report('ready'));
}

// Exit if the test process is killed, which closes stdin.
process.stdin.on('end', () => process.exit(1)).resume();
await startReplica();
