import { once } from 'node:events';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import {
  Injectable,
  Module,
  type INestApplicationContext,
  type ModuleMetadata,
  type OnApplicationBootstrap,
  type OnModuleInit,
} from '@nestjs/common';
import { LazyModuleLoader, NestFactory } from '@nestjs/core';
import { Test, type TestingModule } from '@nestjs/testing';
import { RedisLockService } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { RecordingLogger } from '../../../support/recording-logger.js';

let log: RecordingLogger;
/** Stops all leaders, even in an app that never starts. */
let end: AbortController;

beforeEach(() => {
  jest.useFakeTimers();
  log = new RecordingLogger();
  end = new AbortController();
});

afterEach(() => {
  end.abort();
  jest.useRealTimers();
});

const lead = (locks: RedisLockService): Promise<void> =>
  locks.lead('feed', { signal: end.signal }, ({ signal }) => once(signal, 'abort'));

@Injectable()
class Early implements OnModuleInit {
  constructor(private readonly locks: RedisLockService) {}

  onModuleInit(): Promise<void> {
    return lead(this.locks);
  }
}

/** Nest calls the hook of the root module's own class after all others. */
@Module({ imports: [RedisLockTestingModule.forRoot()] })
class RootModule implements OnApplicationBootstrap {
  constructor(private readonly locks: RedisLockService) {}

  onApplicationBootstrap(): Promise<void> {
    return lead(this.locks);
  }
}

@Injectable()
class Patient implements OnModuleInit {
  constructor(private readonly locks: RedisLockService) {}

  onModuleInit(): void {
    void lead(this.locks);
  }
}

@Module({})
class LazyModule {}

const compile = ({ imports = [], providers = [] }: ModuleMetadata): Promise<TestingModule> =>
  Test.createTestingModule({ imports: [RedisLockTestingModule.forRoot(), ...imports], providers })
    .setLogger(log)
    .compile();

async function warnings(): Promise<string[]> {
  await jest.advanceTimersByTimeAsync(60_000);
  return log.at('warn').filter((line) => line.includes('lead() for "feed"'));
}

it.each<[string, () => Promise<INestApplicationContext>]>([
  ['a provider', () => compile({ providers: [Early] }).then((app) => app.init())],
  ['a factory', () => compile({ providers: [{ provide: 'feed', inject: [RedisLockService], useFactory: lead }] })],
  ['its root module', () => NestFactory.createApplicationContext(RootModule, { logger: log })],
])('an app that awaits lead() at its start logs why it hangs (in %s)', async (_, start) => {
  const started = start();
  expect(await warnings()).toEqual([expect.stringContaining('Do not await lead()')]);
  end.abort();
  await (await started).close();
});

it('an app that does not await lead() gets no warning, also with lazy-loaded modules', async () => {
  const app = await compile({ providers: [Patient] });
  await app.init();
  await app.get(LazyModuleLoader).load(() => LazyModule);
  void lead(app.get(RedisLockService));
  expect(await warnings()).toEqual([]);
  await app.close();
});
