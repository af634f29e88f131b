// What happens to holders, waiters and late callers in a shutdown, and when the hooks of the app run.
import { once } from 'node:events';
import { Get, type Provider } from '@nestjs/common';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { deferred } from '../../../support/deferred.js';
import type { Observation } from '../record-format.js';
import {
  defineWorker,
  get,
  nameOf,
  observe,
  settle,
  startContext,
  until,
  untilWaiters,
  type AppInit,
  type Scenes,
  type Worker,
} from './scenes.js';
import { HybridApp } from './tcp.js';

const HOOKS = ['onModuleDestroy', 'beforeApplicationShutdown', 'onApplicationShutdown'];

/** Each caller runs `work` under the lock, and returns what its client gets. */
const CALLERS: Record<string, (hybrid: HybridApp, work: () => unknown) => Promise<unknown>> = {
  'the service': ({ locks }, work) => locks.withLock('key', work).catch(nameOf),
  'an HTTP request': ({ app }) => get(app).catch(nameOf),
  'a request': (hybrid) => hybrid.send('request'),
  'an event': async (hybrid) => hybrid.emit('event'),
};

const OTHER_SCENES: Scenes = {
  'a holder in an app without a server': () =>
    stepsOfShutdown({}, async (locks, steps, untilClosing) => {
      await locks.withLock('key', async ({ signal }) => {
        await untilClosing();
        steps.push(signal.aborted ? 'the holder is aborted' : 'the holder ends');
      });
    }),

  'a holder that outlasts the grace period': () =>
    stepsOfShutdown({ shutdownGrace: 1 }, async (locks, steps) => {
      const { signal } = await locks.acquire('key');
      signal.addEventListener('abort', () => steps.push(`the holder is aborted with ${nameOf(signal.reason)}`));
    }),

  'a holder that needs a second lock': () =>
    stepsOfShutdown({}, async (locks, steps, untilClosing) => {
      await locks.withLock('key', async () => {
        await untilClosing();
        steps.push(await locks.withLock('second', () => 'the holder gets it').catch(nameOf));
      });
    }),

  'a leader': () =>
    stepsOfShutdown({}, (locks, steps) =>
      locks.lead('key', async ({ signal }) => {
        signal.addEventListener('abort', () => steps.push('the leader is aborted'));
        await once(signal, 'abort');
        await settle();
        steps.push('the leader ends');
      }),
    ),

  'a waiter for the lock of another app': async () => {
    const other = (await startContext()).get(RedisLockService);
    const app = await startContext();
    const locks = app.get(RedisLockService);

    const rival = await other.acquire('key');
    const outcome = locks.withLock('key', () => 'runs').catch(nameOf);
    await untilWaiters(locks, 'key', 1);
    await app.close();
    await rival.release();
    return outcome;
  },

  'a lock that is never released': async () => {
    const other = (await startContext()).get(RedisLockService);
    const app = await startContext({ shutdownGrace: 1 });
    await app.get(RedisLockService).acquire('key');
    if ((await other.inspect('key')) === null) throw new Error('The apps do not share their locks.');

    await app.close();
    return (await other.inspect('key')) === null ? 'is free afterwards' : 'stays taken';
  },

  'late callers': async () => {
    const outcomes: string[] = [];
    const call = async (moment: string): Promise<void> => {
      outcomes.push(`${moment} ${await locks.withLock('key', () => 'runs').catch(nameOf)}`);
    };
    const app = await startContext({ providers: [hooks(call)] });
    const locks = app.get(RedisLockService);

    await app.close();
    await call('afterwards');
    return outcomes.join('; ');
  },
};

export async function observeShutdown(): Promise<Observation[]> {
  const holders: Scenes = {};
  for (const caller of Object.keys(CALLERS)) {
    holders[`${caller} | the steps`] = async () => (await closeDuring(caller)).steps.join('; ');
    if (caller !== 'an event') holders[`${caller} | its result`] = async () => (await closeDuring(caller)).result;
  }

  return [
    ...(await observe('the holder in a shutdown', holders)),
    ...(await observe('a shutdown', { 'a waiter of each kind': closeWithWaiters, ...OTHER_SCENES })),
  ];
}

/** A provider that calls back in each hook of a shutdown, and makes Nest wait for the result. */
function hooks(onHook: (name: string) => unknown): Provider {
  return { provide: 'hooks', useValue: Object.fromEntries(HOOKS.map((name) => [name, () => onHook(name)])) };
}

/** A route, a request and an event that lock one key. `work` gets the name of its caller. */
function handlersOf(work: (caller: string) => unknown): Worker[] {
  const patterns = {
    'an HTTP request': Get(),
    'a request': MessagePattern('request'),
    'an event': EventPattern('event'),
  };
  return Object.entries(patterns).map(([caller, pattern]) =>
    defineWorker([pattern, WithLock('key')], async () => work(caller)),
  );
}

/** Closes the app while `caller` holds the lock. The holder finishes once the shutdown cannot go on without a timer. */
async function closeDuring(caller: string): Promise<{ steps: string[]; result: unknown }> {
  const steps: string[] = [];
  const gate = deferred();
  const work = async (): Promise<string> => {
    await gate.promise;
    steps.push('the holder ends');
    return 'done';
  };
  const hybrid = await HybridApp.start({
    controllers: handlersOf(work),
    providers: [hooks((name) => steps.push(name))],
  });
  const result = CALLERS[caller]!(hybrid, work);
  await until(() => hybrid.locks.inspect('key'));

  await Promise.all([hybrid.app.close(), settle().then(() => gate.resolve())]);
  return { steps, result: await result };
}

/** Closes the app while callers wait. The lock is held until the HTTP request and the TCP request have an outcome. */
async function closeWithWaiters(): Promise<string> {
  const runs: string[] = [];
  const work = (caller: string): number => runs.push(caller);

  const released = deferred();
  // Delay the last hook, as a queue worker does for its jobs. Otherwise the last waiters would race the shutdown.
  const lastHook = hooks((name) => name === 'onApplicationShutdown' && released.promise.then(settle));
  const hybrid = await HybridApp.start({ controllers: handlersOf(work), providers: [lastHook] });
  const rival = await hybrid.locks.acquire('key');

  const results = new Map<string, Promise<unknown>>();
  for (const [caller, call] of Object.entries(CALLERS)) {
    results.set(
      caller,
      call(hybrid, () => work(caller)),
    );
    await untilWaiters(hybrid.locks, 'key', results.size);
  }

  const closed = hybrid.app.close();
  const [http, request] = await Promise.all([results.get('an HTTP request'), results.get('a request')]);
  await rival.release();
  released.resolve();
  await closed;
  return [
    `an HTTP request gets ${String(http)}`,
    `a request gets ${String(request)}`,
    ...runs.map((caller) => `${caller} runs`),
  ].join('; ');
}

/** Holds the lock during a shutdown. `untilClosing()` resolves once the shutdown cannot go on without a timer. */
type Holder = (locks: RedisLockService, steps: string[], untilClosing: () => Promise<void>) => Promise<unknown>;

/** Closes an app without a server, once `hold` has acquired the key. */
async function stepsOfShutdown(init: AppInit, hold: Holder): Promise<string> {
  const steps: string[] = [];
  const closing = deferred();
  const app = await startContext({ ...init, providers: [hooks((name) => steps.push(name))] });
  const locks = app.get(RedisLockService);

  const held = hold(locks, steps, () => closing.promise.then(settle));
  await until(() => locks.inspect('key'));
  await settle();
  closing.resolve();
  await Promise.all([app.close(), held]);
  return steps.join('; ');
}
