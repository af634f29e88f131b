// oxlint-disable no-template-curly-in-string -- the mistake that is tested
import { describe, expect, it } from '@jest/globals';
import { Injectable, type Type } from '@nestjs/common';
import { CronJob } from 'cron';
import { lockKey, RedisLockOptionsError, RedisLockService, WithLock, type LockKey } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { DISTANT_PATTERN } from '../../../support/distant-tick.js';
import { startContext } from '../../../support/nest-context.js';
import { RecordingLogger } from '../../../support/recording-logger.js';
import { startModule } from '../../../support/start-module.js';

const UNFILLED = 'export:{0}';
const nothing = (): void => undefined;

/** Matches a warning that recommends `lockKey` and contains `text`. */
const about = (text: string): unknown => ({
  asymmetricMatch: (line: string) => line.includes('lockKey') && line.includes(text),
});

function lockedBy(key: LockKey): Type<{ run(...values: unknown[]): Promise<void> }> {
  @Injectable()
  class Exports {
    @WithLock(key)
    async run(..._values: unknown[]): Promise<void> {}
  }
  return Exports;
}

const startWith = (...keys: LockKey[]) => startContext({ providers: keys.map((key) => lockedBy(key)) });

describe('a key with a placeholder', () => {
  it.each<[string, (locks: RedisLockService, key: string) => unknown]>([
    ['acquire()', async (locks, key) => (await locks.acquire(key)).release()],
    ['tryAcquire()', async (locks, key) => (await locks.tryAcquire(key))?.release()],
    ['withLock()', (locks, key) => locks.withLock(key, nothing)],
    ['an array', (locks, key) => locks.withLock(['a', key, 'z'], nothing)],
    [
      'lead()',
      (locks, key) => {
        const stop = new AbortController();
        return locks.lead(key, { signal: stop.signal }, () => stop.abort());
      },
    ],
    ['runOnce()', (locks, key) => locks.runOnce(key, { due: new Date(), catchUp: '1h' }, nothing)],
    ['addJob()', (locks, key) => locks.addJob(key, new CronJob(DISTANT_PATTERN, nothing), {}, nothing)],
    ['current()', (locks, key) => locks.current(key)],
    ['assertLocked()', (locks, key) => expect(() => locks.assertLocked(key)).toThrow()],
    ['inspect()', (locks, key) => locks.inspect(key)],
    ['forceRelease()', (locks, key) => locks.forceRelease(key)],
  ])('causes a warning in %s', async (_name, use) => {
    const { locks, log } = await startWith('export:{0}');
    await use(locks, lockKey`export:${'Acme Ltd'}`);
    expect(log.at('warn')).toEqual([]);

    await use(locks, UNFILLED);
    expect(log.at('warn')).toEqual([about(UNFILLED)]);
  });

  it.each<[string, LockKey]>([
    ['a key', ({ args: [name] }) => `export:${name}`],
    ['an array', ({ args: [name] }) => ['a', `export:${name}`]],
  ])('causes a warning if a key function returns %s', async (_name, key) => {
    const ByFunction = lockedBy(key);
    const { app, log } = await startContext({ providers: [ByFunction, lockedBy('export:{0}')] });
    await app.get(ByFunction).run('{0}');
    expect(log.at('warn')).toEqual([about(UNFILLED)]);
  });

  it.each([false, true])('causes a warning in the testing module (passThrough: %s)', async (passThrough) => {
    const log = new RecordingLogger();
    const imports = [RedisLockTestingModule.forRoot({ passThrough })];
    const module = await startModule({ imports, providers: [lockedBy('export:{0}')] }, log);
    await module.get(RedisLockService).withLock(UNFILLED, nothing);
    expect(log.at('warn')).toEqual([about(UNFILLED)]);
  });

  it('cannot forge a line of the log', async () => {
    const { locks, log } = await startWith('export:{0}');
    await locks.withLock('export:{0}a\u2028"b\u202e', nothing);
    expect(log.at('warn')).toEqual([about(String.raw`"export:{0}a\u2028\"b\u202e"`)]);
  });
});

describe('no warning', () => {
  it('is logged for harmless keys', async () => {
    const { locks, log } = await startWith('export:{0}', 'export:all customers', 'export:{0} as pdf');
    const keys = ['export:acme', 'export:a:b', 'export:Acme%20Ltd', 'export:all customers', 'export:a as pdf'];
    await locks.withLock([...keys, 'nightly report', '{user:7}:cart', '{42}', 'order:id', 'a::b'], nothing);
    expect(log.at('warn')).toEqual([]);
  });

  it('is logged for keys of lockKey', async () => {
    const { locks, log } = await startWith('import:{0}');
    const keys = [
      lockKey`import:${'a b'}:first draft`,
      lockKey`import:${'a-b'}-${'c'}`,
      lockKey`import:{${42}}`,
      lockKey`{${0}}:stock`,
      lockKey`import:${'a b'.repeat(200)}`,
      lockKey`import:${'a b'.repeat(150)}:last draft`,
    ];
    await locks.withLock(keys, nothing);
    expect(log.at('warn')).toEqual([]);
  });

  it('is logged for the keys of templates', async () => {
    const Exports = lockedBy(['export:{0}', 'export:{0}-{1} draft', 'dir:{1}:id']);
    const { app, log } = await startContext({ providers: [Exports] });
    for (const value of ['a-b c', '{0}', ['a', 'b'], 'a b'.repeat(150)]) await app.get(Exports).run(value, '/tmp/');
    expect(log.at('warn')).toEqual([]);
  });

  it('is logged when an operator looks at the lock of another program', async () => {
    const lock = { keyPrefix: `${crypto.randomUUID()}:` };
    const other = await startContext({ lock });
    const { engine, defaults } = other.locks.internals;
    const { locks, log } = await startContext({ lock, providers: [lockedBy('export:{0}')] });
    await engine.hold(engine.acquire([UNFILLED], defaults), async () => {
      expect(await locks.inspect(UNFILLED)).not.toBeNull();
      expect(await locks.forceRelease(UNFILLED)).toBe(true);
    });
    expect(log.at('warn')).not.toContainEqual(about(UNFILLED));
  });
});

describe('a placeholder that is not filled in', () => {
  it.each(['o:{0}', 'o:{body.id}', 'o:${id}', 'o/:id'])('causes one warning in the key %s', async (key) => {
    const { locks, log } = await startWith('o:{0}');
    for (const each of [key, key, `${key}:2`]) expect(await locks.withLock(each, (lock) => lock.key)).toBe(each);
    expect(log.at('warn')).toEqual([about(key)]);
  });

  it('causes one warning at the start in a template', async () => {
    const template = 'o/:id';
    const Exports = lockedBy(template);
    const { app, log } = await startContext({ providers: [Exports] });
    expect(log.at('warn')).toEqual([about(template)]);

    await app.get(Exports).run(7);
    expect(log.at('warn')).toHaveLength(1);
  });

  it('cannot flood the log', async () => {
    const { locks, log } = await startWith();
    for (let index = 0; index < 1_000; index++) locks.current(`o:\${name${index}}`);
    expect(log.at('warn')).toHaveLength(10);
  });
});

describe('a "$" in a template', () => {
  it.each<[LockKey]>([['o:${0}'], ['${0}'], ['o:{0}:${body.id}'], [['a', 'o:${0}']]])(
    'is refused before a placeholder, as in %s',
    (key) => expect(() => lockedBy(key)).toThrow(RedisLockOptionsError),
  );

  it.each<[string, LockKey, string]>([
    ['elsewhere', '$o:{0}$', '$o:7$'],
    ['by the key function that the error advises', ({ args: [id] }) => lockKey`o:$${id}`, 'o:$7'],
  ])('is kept %s', async (_, key, locked) => {
    const Exports = lockedBy(key);
    const { app, locks, log } = await startContext({ providers: [Exports] });

    await using _held = await locks.acquire(locked);
    await expect(app.get(Exports).run(7)).rejects.toMatchObject({ key: locked });
    expect(log.at('warn')).toEqual([]);
  });
});
