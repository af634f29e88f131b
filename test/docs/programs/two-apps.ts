// Starts two apps with the code in SETTING, passes a lock from one to the other, and prints what they saw as JSON.
import 'reflect-metadata';
import { readFileSync } from 'node:fs';
import { compileFunction } from 'node:vm';
import type { DynamicModule } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Redis } from 'ioredis';
import { RedisLockModule, RedisLockService, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { eventually } from '../../support/eventually.js';
import { RecordingLogger } from '../../support/recording-logger.js';
import { HANG_TIMEOUT_MS, LONG_TIMEOUTS } from '../../support/timeouts.mjs';

const log = new RecordingLogger();

/** The names that the code in SETTING may use. `forRoot()` adds long timeouts, for busy machines. */
const scope = {
  readFileSync,
  Redis,
  RedisLockModule: {
    forRoot: (options: RedisLockModuleOptions) => RedisLockModule.forRoot({ ...LONG_TIMEOUTS, ...options }),
  },
};
const readImports = compileFunction(`return [${process.env.SETTING}]`, Object.keys(scope));

async function startApp() {
  const root = { module: class RootModule {}, imports: readImports(...Object.values(scope)) as DynamicModule[] };
  const app = await NestFactory.createApplicationContext(root, { logger: log, abortOnError: false });
  return { app, locks: app.get(RedisLockService) };
}

const [one, other] = [await startApp(), await startApp()];

const first = await one.locks.acquire('order:1', { ttl: HANG_TIMEOUT_MS });
const isExcluded = (await other.locks.tryAcquire('order:1')) === null;

const waiting = other.locks.acquire('order:1', { wait: HANG_TIMEOUT_MS });
await eventually(async () => (await one.locks.inspect('order:1'))?.waitingProcesses === 1, HANG_TIMEOUT_MS);
await first.release();
const second = await waiting;
const hasLargerToken = second.fencingToken > first.fencingToken;
await second.release();

await Promise.all([one.app.close(), other.app.close()]);
// Both apps log the same lines.
const warnings = [...new Set(log.at('warn', 'error'))];
console.log(JSON.stringify({ isExcluded, hasLargerToken, warnings }));
