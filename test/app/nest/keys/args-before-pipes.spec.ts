// A function of the app reads `args` before the pipes, and catches the exception that is meant to stop it.
import { describe, expect, it } from '@jest/globals';
import { BadRequestException, Controller, Get, Param } from '@nestjs/common';
import { CurrentLock, WithLock, type Lock, type LockKey, type WithLockOptions } from 'nestjs-redis-lock';
import { startHttpApp, type HttpApp } from '../../../support/http-app.js';

async function serve(
  key: LockKey,
  options: WithLockOptions = {},
): Promise<HttpApp & { get(id: string): Promise<any> }> {
  @Controller()
  class Pages {
    @Get(':id')
    @WithLock(key, { wait: 0, ...options })
    async refresh(@Param('id') _id: string, @CurrentLock() lock: Lock): Promise<unknown> {
      return { key: lock.key, metadata: (await http.locks.inspect(lock.key))?.metadata };
    }
  }
  const http = await startHttpApp({ controllers: [Pages] });
  return { ...http, get: async (id) => (await fetch(`${http.url}/${encodeURIComponent(id)}`)).json() };
}

describe.each<[string, () => any]>([
  ['returns a fallback', () => 'fallback'],
  ['returns nothing', () => undefined],
  [
    'throws its own error',
    () => {
      throw new BadRequestException();
    },
  ],
])('a function whose catch %s is called again after the pipes', (_, onError) => {
  function firstArgument({ args }: { readonly args: readonly unknown[] }): string {
    try {
      return String(args[0]);
    } catch {
      return onError();
    }
  }

  it('as the key', async () => {
    const { get, log } = await serve(firstArgument);
    expect(await get('shop')).toMatchObject({ key: 'shop' });
    expect([...log.at('warn'), ...log.at('error')]).toEqual([]);
  });

  it('as ticket', async () => {
    const { get, locks } = await serve('page', { ticket: firstArgument });
    const ticket = await (await locks.acquire('page')).handOff('5m');
    expect(await get(ticket)).toMatchObject({ key: 'page' });
  });
});

it('a key function that counts the arguments gets their real number', async () => {
  const { get } = await serve(({ args }) => (args.length > 0 ? `page:${String(args[0])}` : 'page:all'));
  const { get: getFirst } = await serve(({ args }) => `page:${String(args.at(0) ?? 'all')}`);
  const { get: getKeys } = await serve(({ args }) => (Object.keys(args).includes('0') ? 'page:7' : 'page:all'));
  for (const each of [get, getFirst, getKeys]) expect(await each('7')).toMatchObject({ key: 'page:7' });
});

describe('a function that does not choose the lock keeps the result of its catch', () => {
  /** Serializes the arguments and swallows any error, as a logger does. */
  function print({ args }: { readonly args: readonly unknown[] }): string {
    try {
      return JSON.stringify(args);
    } catch {
      return 'unreadable';
    }
  }

  it('as metadata', async () => {
    const { get } = await serve('page', { metadata: print });
    expect(await get('shop')).toMatchObject({ metadata: 'unreadable' });
  });

  it('as onBusy, which does its work once', async () => {
    const queued: string[] = [];
    const { get, takeAsStranger } = await serve('page', { onBusy: (context) => queued.push(print(context)) });
    await takeAsStranger('page');

    await get('shop');
    expect(queued).toEqual(['unreadable']);
  });
});
