import 'reflect-metadata';
import { isMainThread, Worker } from 'node:worker_threads';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService, type Lock, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { eventually } from '../../../support/eventually.js';
import { LONG_TIMEOUTS } from '../../../support/timeouts.mjs';

/** More than the listeners of one event that Node allows without a warning. */
const APPS = 12;

/** Keeps the acquired locks referenced, because the module warns about a lock that is garbage-collected. */
const held: Lock[] = [];

const { CONNECTION = '', KEY_PREFIX = '', END = '' } = process.env;

async function startLocks(): Promise<RedisLockService> {
  const connection = JSON.parse(CONNECTION) as unknown;
  const options = { ...LONG_TIMEOUTS, connection, keyPrefix: KEY_PREFIX } as RedisLockModuleOptions;
  const root = { module: class RootModule {}, imports: [RedisLockModule.forRoot(options)] };
  return (await NestFactory.createApplicationContext(root, { logger: ['warn', 'error'] })).get(RedisLockService);
}

/** Holds locks of all kinds, waits for others, and ends in the way that `END` names, without a shutdown. */
async function end(): Promise<void> {
  const apps = await Promise.all(Array.from({ length: APPS }, startLocks));
  held.push(...(await Promise.all(apps.map((locks, index) => locks.acquire(`plain ${index}`)))));
  const [locks, other] = apps as [RedisLockService, RedisLockService];
  const isShareable = !Array.isArray(JSON.parse(CONNECTION));
  held.push(await locks.acquire(['{several} 1', '{several} 2']), await locks.acquire('kept', { minHold: 60_000 }));
  if (isShareable) {
    for (const options of [{ shared: true }, { shared: true }, { permits: 3 }, { permits: 3 }])
      held.push(await locks.acquire(JSON.stringify(options), options));
  }
  await new Promise((resolve) => void locks.lead('lead', () => new Promise(() => resolve(undefined))));
  void locks.acquire('of the test', { wait: Infinity });
  // The second app waits for a lock of the first, so it gets that lock when the first releases it at the exit.
  void other.acquire('plain 0', { wait: Infinity });
  await eventually(async () => (await other.inspect('of the test'))?.waitingProcesses === 1);
  await eventually(async () => (await other.inspect('plain 0'))?.waitingProcesses === 1);
  if (END.includes('no command')) {
    // An app renews its locks once it has subscribed to wake-ups. Wait for that, so that no command is in flight.
    await eventually(() => apps.every(({ internals }) => internals.engine.health.wakeUps === 'open'));
    await Promise.all(apps.map((each) => each.inspect('plain 0')));
    // Node ends an encrypted write in the next turn of the event loop, even if the reply was faster.
    setImmediate(() => process.exit(0));
    return;
  }
  for (const index of [1, 2, 3]) void locks.acquire(`asked ${index}`);
  void locks.acquire(['{asked} 1', '{asked} 2']);
  if (END === 'an uncaught exception') throw new Error('uncaught');
  process.exit(0);
}

if (END === 'the end of a worker thread' && isMainThread) new Worker(new URL(import.meta.url), { execArgv: [] });
else await end();
