import { describe, expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { OnOneReplica, RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule, useLocksInMemory } from 'nestjs-redis-lock/testing';
import { cleanUp } from '../../../support/clean-up.js';

type Wrap = (options: object) => any;

const hidden: Wrap = (options) => {
  const getters = Object.entries(options).map(([name, value]) => [name, { get: (): unknown => value }]);
  return Object.defineProperties({}, Object.fromEntries(getters) as PropertyDescriptorMap);
};

const WAYS: Record<string, Wrap> = {
  'getters of a class': (options) => {
    class Settings {
      load(): void {}
    }
    Object.defineProperties(Settings.prototype, Object.getOwnPropertyDescriptors(hidden(options)));
    return new Settings();
  },
  'values of a prototype': (options) => Object.create(options),
  'getters of a prototype': (options) => Object.create(hidden(options)),
  'properties that are not enumerable': hidden,
};

async function start(module: any, defaults?: object): Promise<RedisLockService> {
  const builder = Test.createTestingModule({ imports: [module] });
  if (defaults !== undefined) useLocksInMemory(builder, { defaults });
  const app = await builder.compile();
  cleanUp(() => app.close());
  return (await app.init()).get(RedisLockService);
}

function decorate(decorator: any): void {
  const prototype = { async run(): Promise<void> {} };
  decorator(prototype, 'run', Object.getOwnPropertyDescriptor(prototype, 'run'));
}

const inMemory = (options: object = {}) => RedisLockModule.forRoot({ connection: 'memory:', ...options });

describe.each(Object.entries(WAYS))('options that are %s', (_, wrap) => {
  it.each<[string, option: string, (locks: RedisLockService) => unknown]>([
    ['acquire()', 'permits', (locks) => locks.acquire('a', wrap({ permits: 0 }))],
    ['tryAcquire()', 'signal', (locks) => locks.tryAcquire('a', wrap({ signal: {} }))],
    ['withLock()', 'ttl', (locks) => locks.withLock('a', wrap({ ttl: 1 }), () => 1)],
    ['lead()', 'label', (locks) => locks.lead('a', wrap({ label: 5 }), () => 1)],
    ['list()', 'limit', (locks) => locks.list(wrap({ limit: 0 }))],
    ['runOnce()', 'ttl', (locks) => locks.runOnce('a', wrap({ due: new Date(), ttl: 1 }), () => 1)],
    ['@WithLock()', 'permits', () => decorate(WithLock('a', wrap({ permits: 0 })))],
    ['@OnOneReplica()', 'ttl', () => decorate(OnOneReplica('a', wrap({ ttl: 1 })))],
    ['forRoot()', 'maxWaiters', () => start(RedisLockModule.forRoot(wrap({ connection: 'memory:', maxWaiters: -1 })))],
    ['defaults', 'defaults.permits', () => start(inMemory({ defaults: wrap({ permits: 2 }) }))],
    ['quantum', 'quantum.ms', () => start(inMemory({ quantum: wrap({ ms: -1 }) }))],
    ['the testing module', 'maxWaiters', () => start(RedisLockTestingModule.forRoot(wrap({ maxWaiters: -1 })))],
    ['useLocksInMemory()', 'defaults.ttl', () => start(inMemory(), wrap({ ttl: 1 }))],
  ])('are checked by %s', async (_name, option, use) => {
    const locks = await start(inMemory());
    await expect((async () => use(locks))()).rejects.toMatchObject({ code: 'LOCK_OPTIONS', option });
  });

  it('are used if they are valid', async () => {
    const locks = await start(RedisLockModule.forRoot(wrap({ connection: 'memory:', defaults: wrap({ label: 'x' }) })));
    await locks.withLock('a', wrap({ permits: 2 }), async () => {
      expect(await locks.withLock('a', wrap({ permits: 2, wait: 0, reentry: 'wait' }), () => 'held')).toBe('held');
    });
  });
});
