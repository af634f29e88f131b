import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';

@Module({ imports: [RedisLockModule.forRoot({ connection: 'memory:' })] })
class AppModule {}

/** Two callers hold one lock, one after the other. */
const app = await NestFactory.createApplicationContext(AppModule, { logger: false });
const locks = app.get(RedisLockService);
const first = await locks.acquire('order:7');
const second = locks.acquire('order:7');
await first.release();
await (await second).release();
await app.close();
