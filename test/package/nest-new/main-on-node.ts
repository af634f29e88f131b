// The same app without Express.
import { NestFactory } from '@nestjs/core';
import { NodeAdapter } from '@nestjs/platform-node';
import { AppModule, ObserveInstrument } from './app.module.js';

const app = await NestFactory.create(AppModule, new NodeAdapter(), { instrument: ObserveInstrument });
await app.listen(0, '127.0.0.1');
console.log('listens on', await app.getUrl());
