import type { ModuleMetadata } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Server, type CustomTransportStrategy } from '@nestjs/microservices';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { lastValueFrom } from 'rxjs';
import { RecordingLogger } from '../../support/recording-logger.js';
import { closeLater, RootModule } from '../../support/root-module.js';
import { LONG_TIMEOUTS } from '../../support/timeouts.mjs';
import { uniqueKey } from '../../support/unique-key.js';

/** A custom transport, through which a test controls the context of each message. `test/package` runs real brokers. */
export class InProcessServer extends Server {
  listen(onReady: () => void): void {
    onReady();
  }

  close(): void {}
  on(): void {}

  unwrap(): never {
    throw new Error('There is no client.');
  }

  /** Settles with the result of the handlers, as Nest's server for Kafka does. */
  deliver(pattern: string, data: unknown = {}, context: object = {}): Promise<unknown> {
    const result = this.getHandlerByPattern(pattern)?.(data, context);
    return lastValueFrom(this.transformToObservable(result), { defaultValue: undefined });
  }
}

export async function startConsumer<T extends CustomTransportStrategy = InProcessServer>(
  metadata: ModuleMetadata,
  server = new InProcessServer() as CustomTransportStrategy as T,
) {
  const connection = process.env.TEST_REDIS_URL ?? '';
  const options = { connection, keyPrefix: `${uniqueKey('app')}:`, ...LONG_TIMEOUTS, shutdownGrace: 0 };
  const root = { module: RootModule, imports: [RedisLockModule.forRoot(options)], ...metadata };
  const log = new RecordingLogger();
  const app = await NestFactory.createMicroservice(root, { strategy: server, logger: log, abortOnError: false });
  closeLater(app);
  await app.listen();

  const linesAbout = (target: string): string[] => log.at('warn', 'error').filter((line) => line.includes(target));
  return { app, server, log, linesAbout, locks: app.get(RedisLockService) };
}
