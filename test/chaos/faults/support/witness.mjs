// An app that sends its log to the parent process, and takes locks or checks its health on request.
import 'reflect-metadata';
import { setTimeout as sleep } from 'node:timers/promises';
import { NestFactory } from '@nestjs/core';
import { on, report } from '../../harness/workers/link.mjs';

/** Enough keys to reach each master of a Cluster. */
const KEYS = 12;
const CALL_INTERVAL_MS = 20;

const { library, ...options } = JSON.parse(process.argv[2]);
const { RedisLockHealthIndicator, RedisLockModule, RedisLockService } = await import(library);

const record = (line) => report({ type: 'line', line: String(line) });
const logger = { log: record, warn: record, error: record };
const app = await NestFactory.createApplicationContext(RedisLockModule.forRoot(options), { logger });
const locks = app.get(RedisLockService);
const indicator = new RedisLockHealthIndicator(locks);

let calls = 0;
let traffic;

function lock(work) {
  calls += 1;
  return locks.withLock(`${process.pid}:${calls}`, work);
}

const REQUESTS = {
  /** Locks enough keys to reach each master, and holds them until the process has had time to subscribe to Pub/Sub. */
  lockEverywhere: () => Promise.all(Array.from({ length: KEYS }, () => lock(() => sleep(150)))),
  startTraffic: () => {
    traffic ??= setInterval(() => lock(() => undefined).catch(() => undefined), CALL_INTERVAL_MS);
  },
  stopTraffic: () => {
    clearInterval(traffic);
    traffic = undefined;
  },
  checkHealth: async () => {
    const { locks: health } = await indicator.check();
    if (health.status !== 'up') throw new Error(`the health check reports ${JSON.stringify(health)}`);
  },
};

on('request', async ({ name }) => {
  try {
    await REQUESTS[name]();
    report({ type: 'reply' });
  } catch (error) {
    report({ type: 'reply', failure: error.message });
  }
});
report({ type: 'reply' });
