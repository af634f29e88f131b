// Before the pipes, a key function reads `args`, catches the exception, and returns a key.
import { describe, expect, it } from '@jest/globals';
import { BadRequestException, Controller, Get, Param, UseInterceptors, type NestInterceptor } from '@nestjs/common';
import { CurrentLock, WithLock, type Lock, type LockKeyContext, type WithLockOptionsInput } from 'nestjs-redis-lock';
import { retry } from 'rxjs';
import { Checkpoint } from '../../../support/checkpoint.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp } from '../../../support/http-app.js';
import { untilWaiting } from '../../../support/until-waiting.js';

interface Setup extends WithLockOptionsInput {
  readonly pipe?: () => unknown;
  readonly work?: () => unknown;
  readonly interceptors?: readonly NestInterceptor[];
}

async function serve(
  key: (context: LockKeyContext) => string | string[],
  { pipe, work, interceptors = [], ...options }: Setup,
) {
  const runs: string[] = [];
  const transform = async (id: string): Promise<string> => (await pipe?.(), id);

  @Controller()
  class Accounts {
    @Get(':id')
    @UseInterceptors(...interceptors)
    @WithLock(key, { wait: '1m', ...options })
    async deposit(@Param('id', { transform }) id: string, @CurrentLock() lock: Lock): Promise<string> {
      runs.push(id);
      await work?.();
      return lock.key;
    }
  }
  const http = await startHttpApp({ controllers: [Accounts] });
  const get = async (id: string): Promise<string | number> => {
    const response = await fetch(`${http.url}/${id}`);
    return response.ok ? response.text() : response.status;
  };
  return { ...http, get, runs };
}

function quietly(read: () => unknown): void {
  try {
    read();
  } catch {
    // A logger such as pino never throws.
  }
}

describe.each<[string, (args: readonly unknown[]) => unknown]>([
  ['all arguments', (args) => JSON.stringify({ args })],
  ['one argument', (args) => args[0]],
])('a key function that only logs %s', (_, log) => {
  function keyOfAccount({ args, params }: LockKeyContext): string {
    quietly(() => log(args));
    return `account:${String(params?.id)}`;
  }

  it('holds one lock from before the pipes until the method has ended', async () => {
    const pipe = new Checkpoint();
    const steps: string[] = [];
    const { get, locks } = await serve(keyOfAccount, {
      pipe: () => (steps.push('load'), pipe.pass()),
      work: () => steps.push('save'),
    });

    const responses = [get('7'), get('7'), get('7')];
    await untilWaiting(locks, 'account:7', 2);
    pipe.open();
    expect(await Promise.all(responses)).toEqual(['account:7', 'account:7', 'account:7']);
    expect(steps).toEqual(['load', 'save', 'load', 'save', 'load', 'save']);
  });

  it('is refused if its key was taken before the pipes, also in a retry', async () => {
    const { get, runs, takeAsStranger } = await serve(keyOfAccount, {
      wait: 0,
      pipe: () => release(),
      interceptors: [{ intercept: (_execution, next) => next.handle().pipe(retry(1)) }],
    });
    const release: () => Promise<void> = await takeAsStranger('account:7');

    expect(await get('7')).toBe(409);
    expect(runs).toEqual([]);
  });

  it('gets the result of onBusy', async () => {
    const { get, takeAsStranger } = await serve(keyOfAccount, { wait: 0, onBusy: () => 'later' });
    await takeAsStranger('account:7');
    expect(await get('7')).toBe('later');
  });

  it('keeps its minHold', async () => {
    const { get } = await serve(keyOfAccount, { wait: 0, minHold: '1m' });
    expect([await get('7'), await get('7')]).toEqual(['account:7', 409]);
  });

  it('runs under the key that it has after the pipes, and still locks before them next time', async () => {
    let day = 1;
    const taken: string[][] = [];
    const pipe = async (): Promise<void> => {
      taken.push(await takenKeys());
      day += 1;
    };
    const { get, takenKeys } = await serve((context) => `${keyOfAccount(context)}:${day}`, { pipe });

    expect([await get('7'), await get('7')]).toEqual(['account:7:2', 'account:7:3']);
    expect(taken).toEqual([['account:7:1'], ['account:7:2']]);
  });

  it('leaves the queue without running its pipes if the client disconnects', async () => {
    const pipe = new Checkpoint();
    const { url, locks, takeAsStranger } = await serve(keyOfAccount, { pipe: () => pipe.pass() });
    await takeAsStranger('account:7');
    const client = new AbortController();
    const response = fetch(`${url}/7`, { signal: client.signal }).catch(() => undefined);

    await untilWaiting(locks, 'account:7');
    client.abort();
    await Promise.all([response, untilWaiting(locks, 'account:7', 0)]);
    expect(pipe.arrivals).toBe(0);
  });
});

describe('a key function with a fallback in its catch', () => {
  function keyOrFallback({ args }: LockKeyContext): string {
    try {
      return `account:${BigInt(args[0] as string)}`;
    } catch {
      return 'account:invalid';
    }
  }

  it('locks the fallback only for a request that needs it', async () => {
    const { get } = await serve(keyOrFallback, {});
    const keys = [await get('x'), await get('07'), await get('x')];
    expect(keys).toEqual(['account:invalid', 'account:7', 'account:invalid']);
  });

  it.each([
    ['7', 'account:7'],
    ['x', 409],
  ])('while the fallback is taken, responds to %s with %s', async (id, response) => {
    const { get, takeAsStranger } = await serve(keyOrFallback, { wait: 0 });
    await takeAsStranger('account:invalid');
    expect(await get(id)).toBe(response);
  });

  it('locks the real key if only a later one of several keys has a fallback', async () => {
    const { get, takeAsStranger } = await serve((context) => ['account:1', keyOrFallback(context)], { wait: 0 });
    await takeAsStranger('account:7');
    expect(await get('7')).toBe(409);
  });

  it('leaves no minHold on the fallback', async () => {
    const { get, takenKeys } = await serve(keyOrFallback, { minHold: '1m' });
    await get('7');
    expect(await takenKeys()).toEqual(['account:7']);
  });

  it('leaves no minHold on the fallback if a pipe fails', async () => {
    const pipe = (): Promise<never> => Promise.reject(new BadRequestException());
    const { get, takenKeys } = await serve(keyOrFallback, { minHold: '1m', pipe });
    expect(await get('7')).toBe(400);
    expect(await takenKeys()).toEqual([]);
  });

  it('stops waiting for the fallback as soon as one request has had another key, and keeps the order', async () => {
    const pipe = new Checkpoint();
    const { get, locks, runs } = await serve(keyOrFallback, { pipe: () => pipe.pass() });
    const responses = [get('7')];
    await pipe.arrived();
    const rival = locks.acquire('account:invalid', { wait: '1m' });
    for (const [index, id] of ['07', '007'].entries()) {
      responses.push(get(id));
      await untilWaiting(locks, 'account:invalid', index + 2);
    }

    pipe.open();
    await using _held = await rival;
    await Promise.all(responses);
    await get('0007');
    expect(runs).toEqual(['7', '07', '007', '0007']);
  });

  it('never runs the method under the fallback while the real key is taken', async () => {
    const { get, runs, takenKeys, takeAsStranger } = await serve(keyOrFallback, { wait: 0 });
    await takeAsStranger('account:7');

    expect(await get('7')).toBe(409);
    expect(runs).toEqual([]);
    await eventually(async () => !(await takenKeys()).includes('account:invalid'));
  });
});
