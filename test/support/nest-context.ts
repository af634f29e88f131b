import type { INestApplicationContext, ModuleMetadata } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { LONG_TIMEOUTS } from './timeouts.mjs';
import { RecordingLogger } from './recording-logger.js';
import { closeLater, RootModule } from './root-module.js';
import { uniqueKey } from './unique-key.js';

export interface NestContextOptions extends ModuleMetadata {
  readonly lock?: RedisLockModuleOptions;
}

/** A Nest app without a server, whose lock service has its own key prefix. */
export interface NestContext {
  readonly app: INestApplicationContext;
  readonly locks: RedisLockService;
  readonly log: RecordingLogger;
}

export async function startContext({ lock, imports = [], ...metadata }: NestContextOptions): Promise<NestContext> {
  const options = {
    connection: process.env.TEST_REDIS_URL ?? '',
    keyPrefix: `${uniqueKey('app')}:`,
    ...LONG_TIMEOUTS,
    ...lock,
  };
  const root = { module: RootModule, imports: [RedisLockModule.forRoot(options), ...imports], ...metadata };
  const log = new RecordingLogger();
  const app = await NestFactory.createApplicationContext(root, { logger: log, abortOnError: false });
  closeLater(app);
  return { app, locks: app.get(RedisLockService), log };
}
