import { expect, it } from '@jest/globals';
import { Controller, Post } from '@nestjs/common';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { startHttpApp } from '../../../support/http-app.js';

it('the error of a refused request names the locks that it held, and its client gets no key', async () => {
  const errors: Error[] = [];
  @Controller()
  class Transfers {
    constructor(private readonly locks: RedisLockService) {}

    @Post()
    @WithLock('account:from')
    async transfer(): Promise<void> {
      await using _manual = await this.locks.acquire('account:fees');
      await (await this.locks.acquire('account:earlier')).release();
      await this.locks.acquire('account:to', { wait: 10 }).catch((error: Error) => {
        errors.push(error);
        throw error;
      });
    }
  }
  const { url, takeAsStranger } = await startHttpApp({ controllers: [Transfers] });
  await takeAsStranger('account:to');

  const response = await fetch(url, { method: 'POST' });

  expect([response.status, await response.text()]).toEqual([409, expect.not.stringContaining('account')]);
  for (const text of [errors[0]?.message, errors[0]?.stack]) {
    expect(text?.match(/account:\w+/gu)).toEqual(['account:to', 'account:from', 'account:fees']);
  }
});

it('names ten keys at most, also outside a request, and none for a caller that holds nothing', async () => {
  const { locks, takeAsStranger } = await startHttpApp({});
  await takeAsStranger('taken');
  const namedKeys = () =>
    locks.acquire('taken', { wait: 0 }).catch((error: Error) => error.message.match(/item:\d+/gu) ?? []);

  const keys = Array.from({ length: 30 }, (_, index) => `item:${index}`);
  expect(await locks.withLock(keys, namedKeys)).toHaveLength(10);
  expect(await namedKeys()).toEqual([]);
});
