// A command of nest-commander under a lock. commander.ts runs it.
import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { Command, CommandFactory, CommandRunner } from 'nest-commander';
import { RedisLockModule, WithLock } from 'nestjs-redis-lock';
import { LONG_TIMEOUTS } from '../../support/timeouts.mjs';

@Command({ name: 'migrate' })
class Migrate extends CommandRunner {
  @WithLock('migration', { wait: 0 })
  async run() {
    console.log('migrated');
  }
}

const { REDIS_URL: connection, KEY_PREFIX: keyPrefix, ERROR_HANDLER } = process.env;

@Module({ imports: [RedisLockModule.forRoot({ ...LONG_TIMEOUTS, connection, keyPrefix })], providers: [Migrate] })
class AppModule {}

if (ERROR_HANDLER === 'default') {
  await CommandFactory.run(AppModule);
} else {
  await CommandFactory.run(AppModule, {
    serviceErrorHandler: (error) => {
      console.error(error);
      process.exitCode = 1;
    },
  });
}
