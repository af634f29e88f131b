import 'reflect-metadata';
import { randomUUID } from 'node:crypto';
import type { TestContext } from 'node:test';
import { Module, type ModuleMetadata } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { HANG_TIMEOUT_MS, LONG_TIMEOUTS } from '../../support/timeouts.mjs';

/** The apps of one program share their locks and jobs, as replicas do. */
const keyPrefix = `${randomUUID()}:`;

/** Starts an app on loopback. It ends with the test. */
export async function startApp(test: TestContext, parts: ModuleMetadata, options: RedisLockModuleOptions = {}) {
  const lockModule = RedisLockModule.forRoot({
    ...LONG_TIMEOUTS,
    defaults: { ...LONG_TIMEOUTS.defaults, wait: HANG_TIMEOUT_MS },
    connection: process.env.REDIS_URL,
    keyPrefix,
    ...options,
  });
  @Module({ ...parts, imports: [lockModule, ...(parts.imports ?? [])] })
  class AppModule {}

  /** The warnings of the logger `RedisLock`. */
  const warnings: string[] = [];
  const warn = (text: string, context: string) => context === 'RedisLock' && warnings.push(text);
  const app = await NestFactory.create(AppModule, { logger: { log() {}, error() {}, warn }, abortOnError: false });
  test.after(() => app.close());
  await app.listen(0, '127.0.0.1');

  const url = await app.getUrl();
  const locks = app.get(RedisLockService);
  return {
    app,
    locks,
    warnings,
    waitingFor: async (key: string) => (await locks.inspect(key))?.waiting ?? 0,
    async request(method: 'GET' | 'POST', path: string) {
      const headers = { 'content-type': 'application/json' };
      const response = await fetch(`${url}/${path}`, { method, headers, signal: AbortSignal.timeout(HANG_TIMEOUT_MS) });
      return { status: response.status, text: await response.text() };
    },
  };
}

export type App = Awaited<ReturnType<typeof startApp>>;
