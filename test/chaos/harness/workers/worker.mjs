// A worker process: a Nest app in which callers take locks all the time. SIGTERM shuts it down like any app.
import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { now } from '../clock.mjs';
import { Caller } from './caller.mjs';
import { on, report } from './link.mjs';
import { Pulse } from './pulse.mjs';

/** `role` is the module that starts the callers. The remaining fields are options of `RedisLockModule`. */
const { name: worker, library, role, settings, ...options } = JSON.parse(process.argv[2]);
for (const event of ['unhandledRejection', 'uncaughtException']) {
  process.on(event, (error) => report({ type: 'trouble', text: `${event}: ${error?.stack ?? error}` }));
}

const { RedisLockModule, RedisLockService } = await import(library);
const { begin } = await import(role);
const running = new Set();
/** Stops the callers at shutdown. They finish their current calls, and start no new ones. */
class AppModule {
  beforeApplicationShutdown() {
    for (const caller of running) caller.isClosed = true;
  }
}
Module({ imports: [RedisLockModule.forRoot(options)] })(AppModule);

const app = await NestFactory.createApplicationContext(AppModule, { logger: false });
app.enableShutdownHooks();
const locks = app.get(RedisLockService);

/** Blocks the event loop without using the CPU. */
on('block', ({ ms }) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms));

let forced = 0;
on('force', async ({ key }) => {
  forced += 1;
  const id = forced;
  report({ type: 'lossBegun', id, key, at: now() });
  const isAnswered = await locks.forceRelease(key).then(
    () => true,
    () => false,
  );
  report({ type: 'lossEnded', id, at: now(), isAnswered });
});

const pulse = new Pulse();
pulse.start();

/** `makePlan()` returns the next call of this caller. */
function startCaller(makePlan) {
  const caller = new Caller({ locks, makePlan, pulse, worker });
  running.add(caller);
  void caller.run();
}

const about = await begin({ locks, pulse, worker, startCaller }, settings);
report({ type: 'ready', ...about });
