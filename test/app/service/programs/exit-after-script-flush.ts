import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis5';
import { RedisLockModule, RedisLockService, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { eventually } from '../../../support/eventually.js';
import { LONG_TIMEOUTS } from '../../../support/timeouts.mjs';

/** More commands than a connection keeps in flight, and more chunks than Node writes to a socket at once. */
const MANY = 2_500;

const { CONNECTION = '', SERVERS = '', LIBRARY = '', STATE = '' } = process.env;

const address = JSON.parse(CONNECTION) as unknown;
const connection = LIBRARY === 'ioredis 5' ? new Redis5(address as string, { lazyConnect: true }) : address;
const options = { ...LONG_TIMEOUTS, connection, keyPrefix: 'lock:' } as RedisLockModuleOptions;
const root = { module: class RootModule {}, imports: [RedisLockModule.forRoot(options)] };
const locks = (await NestFactory.createApplicationContext(root, { logger: ['error'] })).get(RedisLockService);

// Loads the release script, so that ordinary releases from now on only send its hash.
await locks.withLock('earlier', () => undefined);

const keys = Array.from({ length: STATE === 'releases in the backlog' ? MANY : 3 }, (_, index) => `held ${index}`);
const held = await Promise.all(keys.map((key) => locks.acquire(key, { ttl: '10m' })));
void locks.acquire('of the test', { wait: Infinity });
await eventually(async () => (await locks.inspect('of the test'))?.waitingProcesses === 1);

for (const url of JSON.parse(SERVERS) as string[]) await new Redis(url).script('FLUSH');

if (STATE !== 'held locks') for (const lock of held) void lock.release();
process.exit(0);
