import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService, type Lock, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { eventually } from '../../../support/eventually.js';

// Holds `LOCKS` locks, and calls `process.exit()` on SIGUSR2. With `IS_BUSY`, it requests two more just before.

const { OPTIONS = '', LOCKS = '', IS_BUSY } = process.env;

const options = JSON.parse(OPTIONS) as RedisLockModuleOptions;
const root = { module: class RootModule {}, imports: [RedisLockModule.forRoot(options)] };
const locks = (await NestFactory.createApplicationContext(root, { logger: false })).get(RedisLockService);

// The leases outlast the test, so only a release frees a key, and no renewal is due.
const acquiring = Array.from({ length: Number(LOCKS) }, (_, index) => locks.acquire(`key ${index}`, { ttl: '1h' }));
const held: Lock[] = await Promise.all(acquiring);

// With TLS, a pending write would block the releases at the exit. So wait for the renewals after subscribing.
await locks.withLock('warm-up', () => eventually(() => locks.internals.engine.health.wakeUps === 'open'));
await Promise.all(held.map(({ key }) => locks.inspect(key)));

/** The first attempt is in flight at the exit, and the second one is not written yet. */
function exitWhileBusy(): void {
  void locks.acquire('written');
  setImmediate(() => {
    void locks.acquire('held back');
    process.exit(0);
  });
}

process.on('SIGUSR2', IS_BUSY === undefined ? () => process.exit(0) : exitWhileBusy);
process.prependListener('exit', () => console.log(`exiting with ${held.length} locks`));
setInterval(() => undefined, 60_000);
console.log('ready');
