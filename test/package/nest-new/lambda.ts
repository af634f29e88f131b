// Runs the app as an AWS Lambda function. No server listens: serverless-express calls Express with its own responses.
import assert from 'node:assert';
import { spawnSync } from 'node:child_process';
import { setImmediate } from 'node:timers/promises';
import { configure } from '@codegenie/serverless-express';
import { NestFactory } from '@nestjs/core';
import { RedisLockService } from 'nestjs-redis-lock';
import { AppModule, ObserveInstrument } from './app.module.js';

const app = await NestFactory.create(AppModule, { instrument: ObserveInstrument, logger: ['error', 'warn'] });
await app.init();
const handler = configure({ app: app.getHttpAdapter().getInstance() });
const locks = app.get(RedisLockService);

// A release only waits for a shared write while another command is in flight, such as one of a job.
let isBusy = true;
const otherCommands = (async () => {
  while (isBusy) await locks.inspect('other');
})();

/**
 * Inspects the lock from another process. `spawnSync()` freezes this one, as Lambda does once it has the result.
 * Lambda's runtime (aws-lambda-ric 4.0.2) awaits one `setImmediate()` before it posts that result.
 */
async function isTakenWhileFrozen(key: string) {
  await setImmediate();
  const { stdout } = spawnSync('node_modules/.bin/nestjs-redis-lock', ['inspect', key, '--json'], { encoding: 'utf8' });
  return JSON.parse(stdout).lock !== null;
}

async function invoice(route: string) {
  const event = {
    version: '2.0',
    rawPath: `/invoices/7/${route}`,
    rawQueryString: '',
    headers: {},
    requestContext: { http: { method: 'GET', sourceIp: '127.0.0.1' } },
  };
  const { statusCode, body } = await handler(event, {});
  const isTaken = await isTakenWhileFrozen('invoice:7');

  // Once this process runs again, it must release the lock. Otherwise this call throws.
  await locks.withLock('invoice:7', () => {});
  return `${statusCode} ${body}, ${isTaken ? 'taken' : 'free'}`;
}

assert.strictEqual(await invoice('file'), '200 invoice 7, free');
assert.strictEqual(await invoice('text'), '200 invoice 7, free');
assert.strictEqual(await invoice('sent'), '200 invoice 7, free');
assert.strictEqual(await invoice('sent-early'), '200 invoice 7, taken');

isBusy = false;
await otherCommands;
await app.close();
