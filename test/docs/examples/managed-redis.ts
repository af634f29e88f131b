import { readFileSync } from 'node:fs';
import { Redis } from 'ioredis';
import { RedisLockModule } from 'nestjs-redis-lock';

function requireEnv(name: string): string {
  const value = process.env[name];
  if (!value) throw new Error(`${name} is not set`);
  return value;
}

/** The settings of docs/managed-redis.md, for the compiler. An app imports one of them. */
export const SETTINGS = [
  RedisLockModule.forRoot({ connection: requireEnv('REDIS_URL') }),

  RedisLockModule.forRoot({
    connection: new Redis(requireEnv('REDIS_URL'), {
      lazyConnect: true,
      tls: { ca: readFileSync('redis-ca.pem') },
    }),
  }),

  RedisLockModule.forRoot({
    connection: new Redis(requireEnv('REDIS_URL'), {
      lazyConnect: true,
      tls: { rejectUnauthorized: false },
    }),
  }),

  RedisLockModule.forRoot({ connection: { cluster: [requireEnv('REDIS_URL')] } }),

  RedisLockModule.forRoot({
    connection: {
      cluster: [requireEnv('REDIS_URL')],
      options: { redisOptions: { tls: { ca: readFileSync('redis-ca.pem') } } },
    },
  }),

  RedisLockModule.forRoot({
    connection: {
      cluster: [requireEnv('REDIS_URL')],
      options: { redisOptions: { tls: { servername: requireEnv('REDIS_HOST') } } },
    },
  }),

  RedisLockModule.forRoot({
    connection: { cluster: [requireEnv('REDIS_URL')] },
    keyPrefix: '{lock}:',
  }),
];
