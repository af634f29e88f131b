import { readFileSync } from 'node:fs';
import { Redis } from 'ioredis';
import { RedisLockModule } from 'nestjs-redis-lock';

/** The settings of docs/managed-redis.md, for the compiler. An app imports one of them. */
export const SETTINGS = [
  RedisLockModule.forRoot({ connection: process.env.REDIS_URL }),

  RedisLockModule.forRoot({
    connection: new Redis(process.env.REDIS_URL ?? '', {
      lazyConnect: true,
      tls: { ca: readFileSync('redis-ca.pem') },
    }),
  }),

  RedisLockModule.forRoot({
    connection: new Redis(process.env.REDIS_URL ?? '', {
      lazyConnect: true,
      tls: { rejectUnauthorized: false },
    }),
  }),

  RedisLockModule.forRoot({ connection: { cluster: [process.env.REDIS_URL ?? ''] } }),

  RedisLockModule.forRoot({
    connection: {
      cluster: [process.env.REDIS_URL ?? ''],
      options: { redisOptions: { tls: { ca: readFileSync('redis-ca.pem') } } },
    },
  }),

  RedisLockModule.forRoot({
    connection: {
      cluster: [process.env.REDIS_URL ?? ''],
      options: { redisOptions: { tls: { servername: process.env.REDIS_HOST } } },
    },
  }),

  RedisLockModule.forRoot({
    connection: { cluster: [process.env.REDIS_URL ?? ''] },
    keyPrefix: '{lock}:',
  }),
];
