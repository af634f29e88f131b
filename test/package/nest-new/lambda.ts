// Runs the app as an AWS Lambda function. No server listens: serverless-express calls Express with its own responses.
import assert from 'node:assert';
import { configure } from '@codegenie/serverless-express';
import { NestFactory } from '@nestjs/core';
import { AppModule, ObserveInstrument } from './app.module.js';

const app = await NestFactory.create(AppModule, { instrument: ObserveInstrument, logger: ['error', 'warn'] });
await app.init();
const handler = configure({ app: app.getHttpAdapter().getInstance() });

async function download() {
  const event = {
    version: '2.0',
    rawPath: '/invoices/7/file',
    rawQueryString: '',
    headers: {},
    requestContext: { http: { method: 'GET', sourceIp: '127.0.0.1' } },
  };
  const { statusCode, body } = await handler(event, {});
  return `${statusCode} ${body}`;
}

const responses = { first: await download(), second: await download() };
assert.deepStrictEqual(responses, { first: '200 invoice 7', second: '200 invoice 7' });
await app.close();
