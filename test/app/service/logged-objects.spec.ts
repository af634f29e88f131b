import { inspect } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { ConsoleLogger } from '@nestjs/common';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { RedisLockService } from 'nestjs-redis-lock';
import { startContext } from '../../support/nest-context.js';
import { startModule } from '../../support/start-module.js';

/** Ways to turn an object into text. Each logger starts with one of them. */
const FORMS: Readonly<Record<string, (value: object) => string>> = {
  'console.log()': (value) => inspect(value),
  'console.log() of an object around it': (value) => inspect({ a: { b: { value } } }),
  'inspect() without limits': (value) => inspect(value, { depth: Infinity, showHidden: true, getters: true }),
  JSON: (value) => JSON.stringify({ value }),
};

/** The lines that Nest's own logger writes. */
function nestLines(value: object): string {
  const lines: string[] = [];
  class Logger extends ConsoleLogger {
    override printMessages(...args: Parameters<ConsoleLogger['printMessages']>): void {
      lines.push(args[0].map((message) => this.stringifyMessage(message, 'log')).join(' '));
    }
  }
  new Logger({ colors: false }).log(value);
  return lines.join('\n');
}

describe.each(Object.entries({ ...FORMS, "Nest's logger": nestLines }))('in %s', (_, show) => {
  it('a lock shows its keys and its state, and not the token of its owner', async () => {
    const { locks } = await startContext({});
    const lock = await locks.acquire(['order:7', 'order:8']);
    const owner = (await locks.inspect('order:7'))?.owner ?? 'missing';
    expect(show(lock)).toMatch(/order:7.*order:8.*held/su);
    await lock.release();
    expect(show(lock)).toMatch(/order:7.*order:8.*released/su);
    expect(show(lock)).not.toContain(owner);
    const lost = await locks.acquire('order:9');
    await locks.forceRelease('order:9');
    expect(show(lost)).toMatch(/order:9.*lost/su);
  });

  it('a lock service does not show the options of its module, with their password', async () => {
    const secret = 'hunter2';
    const connection = `redis://app:${secret}@127.0.0.1:1`;
    const { locks } = await startContext({ lock: { connection, shutdownGrace: 0 } });
    expect(show(locks)).toContain('wakeUps');
    expect(show(locks)).not.toContain(secret);
  });

  it('the lock of a unit test looks the same', async () => {
    const module = await startModule({ imports: [RedisLockTestingModule.forRoot({ passThrough: true })] });
    const locks = module.get(RedisLockService);
    await locks.withLock('order:7', async (lock) => expect(show(lock)).toMatch(/order:7.*held/su));
  });
});
