import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';

const LOCKS = 200;
const SCRIPT = /^cmdstat_(?:eval|evalsha|eval_ro|evalsha_ro):calls=(\d+)/gmu;

const scriptsRun = async (server) => {
  const infos = await server.everywhere((client) => client.info('commandstats'));
  return infos.flatMap((info) => [...info.matchAll(SCRIPT)]).reduce((sum, [, calls]) => sum + Number(calls), 0);
};

/** The number of commands for an uncontended lock, on all servers together. */
export async function measureCost({ library, server }) {
  const { RedisLockModule, RedisLockService } = await import(library);
  class AppModule {}
  Module({ imports: [RedisLockModule.forRoot({ connection: server.connection })] })(AppModule);
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false });
  try {
    const locks = app.get(RedisLockService);
    const take = (key) => locks.withLock(key, { backendWait: 10_000 }, () => undefined);
    for (let index = 0; index < LOCKS; index += 1) await take(`warm${index}`);
    const before = await scriptsRun(server);
    for (let index = 0; index < LOCKS; index += 1) await take(`cost${index}`);
    return Number(((await scriptsRun(server)) - before).toFixed()) / LOCKS;
  } finally {
    await app.close();
  }
}
