// Subscribes listeners that fail in every way, before and after the package is loaded. Prints what the locks did.
import { AsyncLocalStorage } from 'node:async_hooks';
import { channel, subscribe, tracingChannel } from 'node:diagnostics_channel';

const fail = (): never => {
  throw new Error('the listener is broken');
};
const heard: string[] = [];
const note = (_message: unknown, name: string | symbol): void => void heard.push(String(name).split(':')[1] ?? '');

subscribe('nestjs-redis-lock:held', fail);
const { NestFactory } = await import('@nestjs/core');
const { RedisLockService } = await import('nestjs-redis-lock');
const { RedisLockTestingModule } = await import('nestjs-redis-lock/testing');
subscribe('nestjs-redis-lock:held', note);
subscribe('nestjs-redis-lock:released', fail);
subscribe('nestjs-redis-lock:released', note);
const reject = ((): unknown => Promise.reject(new Error('the listener is broken'))) as () => void;
subscribe('nestjs-redis-lock:busy', reject);
subscribe('nestjs-redis-lock:busy', note);
tracingChannel('nestjs-redis-lock:acquire').subscribe({
  start: fail,
  end: fail,
  asyncStart: fail,
  asyncEnd: fail,
  error: fail,
});
channel('tracing:nestjs-redis-lock:acquire:start').bindStore(new AsyncLocalStorage(), fail);

const app = await NestFactory.createApplicationContext(
  { module: class RootModule {}, imports: [RedisLockTestingModule.forRoot()] },
  { logger: ['warn'] },
);
const locks = app.get(RedisLockService);
await locks.withLock('a', async () => {
  if ((await locks.tryAcquire('a', { reentry: 'wait' })) === null) heard.push('null');
});
await app.close();
// An uncaught error would end the process in the next tick, and an unhandled rejection a little later.
await new Promise((resolve) => setTimeout(resolve, 20));
console.log(heard.join(' '), 'end');
