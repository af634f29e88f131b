// Plays the scene that SCENE names. Afterwards, nothing in the package may keep the process alive.
import 'reflect-metadata';
import { Injectable, type OnModuleInit } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';

const { SCENE = '', TEST_REDIS_URL = '', KEY_PREFIX: keyPrefix = 'lock:' } = process.env;

const rootWith = (connection: string) => ({
  module: class RootModule {},
  imports: [RedisLockModule.forRoot({ connection, keyPrefix })],
});

class Missing {}

@Injectable()
class NeedsWhatIsMissing {
  constructor(
    readonly locks: RedisLockService,
    readonly missing: Missing,
  ) {}
}

@Injectable()
class FailsToStart implements OnModuleInit {
  constructor(private readonly locks: RedisLockService) {}

  async onModuleInit(): Promise<void> {
    await this.locks.withLock('it', () => undefined);
    throw new Error('no luck');
  }
}

const SCENES: Readonly<Record<string, () => Promise<void>>> = {
  // A testing module that does not compile cannot be closed, so nothing in it may keep the process alive.
  'an app that does not compile': async () => {
    // Loads ioredis in advance, so that loading it does not count as idle time.
    await import('ioredis');
    await Test.createTestingModule({ imports: [rootWith(TEST_REDIS_URL)], providers: [NeedsWhatIsMissing] })
      .compile()
      .catch((error: Error) => console.log('refused:', error.message.split('.')[0]));
  },
  'an app that does not start': async () => {
    const builder = Test.createTestingModule({ imports: [rootWith(TEST_REDIS_URL)], providers: [FailsToStart] });
    const module = await builder.compile();
    await module.init().catch((error: Error) => console.log('refused:', error.message));
    await module.close();
  },
  'an app without Redis': async () => {
    const app = await NestFactory.createApplicationContext(rootWith('redis://127.0.0.1:1'), { logger: false });
    const lock = app.get(RedisLockService).acquire('it', { wait: 0 });
    await lock.catch((error: Error) => console.log('refused:', error.name));
    await app.close();
  },
  'an app that has used locks': async () => {
    const app = await NestFactory.createApplicationContext(rootWith(TEST_REDIS_URL), { logger: false });
    const locks = app.get(RedisLockService);
    const held = await locks.acquire('exit', { ttl: 60_000 });
    console.log('refused:', (await locks.tryAcquire('exit')) === null);
    const late = locks.acquire('exit', { wait: 60_000 });
    await held.release();
    await (await late).release();
    await app.close();
  },
};

await SCENES[SCENE]?.();
const since = performance.eventLoopUtilization();
// Counts only the event loop's idle time, so a busy CPU does not add to it.
process.once('exit', () => console.log(`idle for ${Math.round(performance.eventLoopUtilization(since).idle)} ms`));
