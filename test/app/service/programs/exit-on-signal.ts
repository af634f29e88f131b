import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService, type Lock, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { eventually } from '../../../support/eventually.js';

// Holds `LOCKS` locks, and calls `process.exit()` when it gets SIGUSR2.

const { OPTIONS = '', LOCKS = '' } = process.env;

const options = JSON.parse(OPTIONS) as RedisLockModuleOptions;
const root = { module: class RootModule {}, imports: [RedisLockModule.forRoot(options)] };
const locks = (await NestFactory.createApplicationContext(root, { logger: false })).get(RedisLockService);

// The leases outlast the test, so only a release frees a key, and no renewal is due.
const acquiring = Array.from({ length: Number(LOCKS) }, (_, index) => locks.acquire(`key ${index}`, { ttl: '1h' }));
const held: Lock[] = await Promise.all(acquiring);

// Over TLS, no command may be in flight at the exit. An app opens its inbox once it holds a lock, and then renews all.
await locks.withLock('warm-up', () => eventually(() => locks.internals.engine.health.wakeUps === 'open'));
await Promise.all(held.map(({ key }) => locks.inspect(key)));

process.on('SIGUSR2', () => process.exit(0));
process.prependListener('exit', () => console.log(`exiting with ${held.length} locks`));
setInterval(() => undefined, 60_000);
console.log('ready');
