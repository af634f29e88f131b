// The hints in logs and errors about keys: `:id` in a template, and missing fields.
import { describe, expect, it } from '@jest/globals';
import { Body, Controller, Param, Post, Req, type INestApplication } from '@nestjs/common';
import { lockKey, WithLock, type LockKey, type RedisLockService } from 'nestjs-redis-lock';
import { PLATFORMS, startHttpApp } from '../../../support/http-app.js';
import { startContext } from '../../../support/nest-context.js';

type Configure = (app: INestApplication) => void;

const login =
  (user: object): Configure =>
  (app) =>
    app.useGlobalGuards({ canActivate: (context) => Reflect.set(context.switchToHttp().getRequest(), 'user', user) });

describe.each(PLATFORMS)('on $platform', ({ adapter }) => {
  async function postTwice(key: LockKey, parameter: ParameterDecorator, configure: Configure = () => undefined) {
    @Controller(':shop')
    class Orders {
      @Post(':id')
      @WithLock(key)
      async pay(@parameter _value: any): Promise<void> {}
    }
    const { url, log } = await startHttpApp({ adapter, configure, controllers: [Orders] });
    const body = JSON.stringify({ email: 'Ann@example.com', count: 3 });
    const post = () =>
      fetch(`${url}/acme/5?page=2`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });

    await post();
    const response = await post();
    return {
      status: response.status,
      text: await response.text(),
      warnings: log.at('warn'),
      error: log.at('error')[0],
    };
  }

  it.each([
    'order::id',
    'order::orderId',
    'shop::shop',
    'order-:id',
    'order::id:payment',
    'a:{params.shop}:order::id',
    'app:orders::orderId',
  ])('the first sentence about the template %s recommends {0}', async (key) => {
    expect((await postTwice(key, Param('id'))).warnings).toEqual([expect.stringMatching(/^(?:(?!\. ).)*write \{0\}/u)]);
  });

  it.each([
    'shop::orders',
    'Orders::pay',
    'order::{0}',
    'order::id::{0}',
    'app::shop:{0}',
    'app::identity',
    'sequence::orderId',
    'user::{0}::id',
    'tenant:{0}:sequence::id',
    'order::id::{params.id}',
  ])('there is no warning about the namespace in %s', async (key) => {
    expect((await postTwice(key, Param('id'))).warnings).toEqual([]);
  });

  it.each<[LockKey, string, ParameterDecorator]>([
    ['wallet:{user.id}', '("sub", "name")', Req()],
    ['wallet:{user.account.id}', '("sub", "name")', Req()],
    ['wallet:{0.user.id}', '("sub", "name")', Req()],
    [({ user }) => lockKey`wallet:${user.id}`, '("sub", "name")', Req()],
    ['order:{params.orderId}', '("id", "shop")', Req()],
    ['order:{0}', '("id", "shop")', Param('orderId')],
  ])('only the log says that %s could use %s, and shows no value', async (key, names, parameter) => {
    const { status, text, error } = await postTwice(key, parameter, login({ name: 'Zoe', sub: 4711 }));

    expect([status, error]).toEqual([500, expect.stringContaining(names)]);
    expect(error).not.toMatch(/Zoe|4711|acme/u);
    expect(error).not.toContain('ParseIntPipe');
    expect(text).not.toMatch(/sub|shop/u);
  });

  it('the log names a few of many fields, and none that looks like data', async () => {
    const names = ['a\nb', 'ann@example.com', 'x'.repeat(100), ...'abcdefghijklmnop'.split(''), 'userId'];
    const user = Object.fromEntries(names.map((name) => [name, 1]));

    const { error } = await postTwice('wallet:{user.id}', Req(), login(user));

    expect(error).toContain('("userId", "a", "b", "c", "d", "e", "f", "g", …)');
  });

  it('the log does not name the fields that a client has sent', async () => {
    const { status, warnings } = await postTwice('order:{body.id}', Body());

    expect([status, warnings]).toEqual([400, [expect.not.stringContaining('email')]]);
  });
});

describe('in a provider', () => {
  class Accounts {
    @WithLock('account:{0}')
    async change(_id: any): Promise<void> {}

    @WithLock('sequence::id')
    async nextId(): Promise<void> {}
  }

  it.each<[string, (accounts: Accounts, locks: RedisLockService) => Promise<unknown>]>([
    ['NaN', (accounts) => accounts.change(NaN)],
    ['Infinity', (accounts) => accounts.change(Infinity)],
    ['a missing value', (accounts) => accounts.change(undefined)],
    ['an invalid Date', (accounts) => accounts.change(new Date('soon'))],
    ['NaN in lockKey', async () => lockKey`account:${NaN}`],
    ['NaN in a string', (_, locks) => locks.acquire('account:NaN')],
  ])('the error about %s recommends a pipe', async (_, call) => {
    const { app, locks } = await startContext({ providers: [Accounts] });

    await expect(call(app.get(Accounts), locks)).rejects.toThrow('ParseIntPipe');
  });

  it('there is no warning about "::id" on a method without parameters', async () => {
    const { log } = await startContext({ providers: [Accounts] });

    expect(log.at('warn')).toEqual([]);
  });
});
