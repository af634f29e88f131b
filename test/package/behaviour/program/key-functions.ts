// Tests key functions that read a route's `args` before the route's pipes have produced them.
import { Get, Param, type INestApplication, type PipeTransform } from '@nestjs/common';
import { RedisLockService, WithLock, type LockKeyContext } from 'nestjs-redis-lock';
import { deferred } from '../../../support/deferred.js';
import type { Observation } from '../record-format.js';
import { defineWorker, get, heldKey, observe, parameter, startHttpApp, until, type Scenes } from './scenes.js';

type KeyFunction = (context: LockKeyContext) => string;

const KEY_FUNCTIONS: Record<string, KeyFunction> = {
  'reads args': ({ args }) => `account:${args[0]}`,
  'counts args': ({ args }) => `account:${args.length === 0 ? 'all' : args[0]}`,
  // Serializes the arguments and swallows any error, as the pino logger does.
  'logs args': ({ args, params }) => {
    orElse(() => JSON.stringify(args), 'unreadable');
    return `account:${params.id}`;
  },
  'has a fallback': ({ args }) => orElse(() => `account:${args[0]}`, 'fallback'),
};

const QUESTIONS: Record<string, (key: KeyFunction) => Promise<unknown>> = {
  'the lock of the method': async (key) => get((await startAccounts(key)).app, '7'),

  'the lock of the pipe': async (key) => {
    const { app, pipes } = await startAccounts(key);
    await get(app, '7');
    return pipes.join('; ');
  },

  'the calls of the function': async (key) => {
    let calls = 0;
    const counted: KeyFunction = (context) => {
      calls += 1;
      return key(context);
    };
    await get((await startAccounts(counted)).app, '7');
    return calls;
  },

  'the response if the account is taken': (key) => respondBeside('account:7', key).then(({ response }) => response),
  'the pipe if the account is taken': (key) => respondBeside('account:7', key).then(({ pipe }) => pipe),
  'the response if the fallback is taken': (key) => respondBeside('fallback', key).then(({ response }) => response),

  'the pipes of two accounts': async (key) => {
    const gate = deferred();
    const { app, locks, pipes } = await startAccounts(key, {}, gate.promise);
    const responses = Promise.all([get(app, '7'), get(app, '8')]);

    await until(() => pipes.length > 0);
    await until(async () => pipes.length === 2 || (await locks.inspect(pipes[0]!))?.waiting === 1);
    const answer = pipes.length === 2 ? 'run together' : 'take turns';
    gate.resolve();
    await responses;
    return answer;
  },
};

export function observeKeyFunctions(): Promise<Observation[]> {
  const scenes: Scenes = {};
  for (const [name, key] of Object.entries(KEY_FUNCTIONS)) {
    for (const [question, answer] of Object.entries(QUESTIONS)) scenes[`${name} | ${question}`] = () => answer(key);
  }
  return observe('a key function beside a pipe', scenes);
}

function orElse(read: () => string, fallback: string): string {
  try {
    return read();
  } catch {
    return fallback;
  }
}

async function respondBeside(takenKey: string, key: KeyFunction): Promise<{ response: string; pipe: string }> {
  const { app, locks, pipes } = await startAccounts(key, { wait: 0 });
  const response = await locks.withLock(takenKey, () => get(app, '7'));
  return { response, pipe: pipes.length > 0 ? 'runs' : 'does not run' };
}

interface Accounts {
  /** An app whose route responds with the key of the lock under which the method ran. */
  readonly app: INestApplication;
  readonly locks: RedisLockService;
  /** For each call of the pipe so far, the key of the lock under which it began, or 'no lock'. */
  readonly pipes: readonly string[];
}

/** @param gate - if given, each call of the pipe waits until this promise resolves. */
async function startAccounts(key: KeyFunction, options = {}, gate?: Promise<void>): Promise<Accounts> {
  const pipes: string[] = [];
  const pipe: PipeTransform = {
    async transform(id: string) {
      pipes.push(heldKey(locks));
      await gate;
      return id;
    },
  };
  const decorators = [Get(':id'), WithLock(key, options), parameter(Param('id', pipe))];
  const app = await startHttpApp({ controllers: [defineWorker(decorators, async () => heldKey(locks))] });
  const locks = app.get(RedisLockService);
  return { app, locks, pipes };
}
