// Each test takes the hint that an error has computed, uses it as written, and checks the outcome.
import { describe, expect, it } from '@jest/globals';
import { Body, Controller, Post, Query } from '@nestjs/common';
import { CronJob } from 'cron';
import { CurrentLock, OnOneReplica, WithLock, type Lock } from 'nestjs-redis-lock';
import { checkAddedJob, checkRunNowOptions, checkRunOnceOptions } from '../../../../lib/jobs/job-options.js';
import { toLeadOptions } from '../../../../lib/locks/options/lead-options.js';
import { checkLockOptions, DEFAULT_OPTIONS } from '../../../../lib/locks/options/lock-options.js';
import { resolveOptions } from '../../../../lib/locks/options/module-options.js';
import { LOCK_SYNONYMS } from '../../../../lib/locks/options/similar-name.js';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { DISTANT_PATTERN } from '../../../support/distant-tick.js';
import { startHttpApp } from '../../../support/http-app.js';
import { refusalOf } from '../../../support/refusal.js';

function decorateWith(decorator: unknown): void {
  class Orders {
    async pay(): Promise<void> {}
  }
  applyDecorators(Orders.prototype, 'pay', [decorator as MethodDecorator]);
}

/** Each place that takes lock options, and the option that a `timeout` stands for there. */
const PLACES: [place: string, pass: (options: object) => unknown, timeout: string | undefined][] = [
  ['acquire()', (options) => checkLockOptions(options), 'wait'],
  ['defaults', (defaults) => resolveOptions({ connection: 'memory:', defaults }), 'wait'],
  ['@WithLock()', (options) => decorateWith(WithLock('order', options)), 'wait'],
  ['runNow()', (options) => checkRunNowOptions(options), 'wait'],
  ['lead()', (options) => toLeadOptions(options, DEFAULT_OPTIONS), undefined],
  ['@OnOneReplica()', (options) => decorateWith(OnOneReplica('export', options)), 'maxHold'],
  ['addJob()', (options) => checkAddedJob(new CronJob(DISTANT_PATTERN, () => undefined), options, 0), 'maxHold'],
  ['runOnce()', (options) => checkRunOnceOptions({ due: new Date(), ...options }), 'maxHold'],
];

describe.each(PLACES)('an unknown option in %s', (_place, pass, timeout) => {
  const suggestionFor = (name: string): string | undefined =>
    /did you mean "(?:defaults\.)?(\w+)"/u.exec(refusalOf(() => pass({ [name]: 200 })).message)?.[1];

  it('is accepted under the suggested name', () => {
    const names = [...Object.values(LOCK_SYNONYMS).flat(), 'wiat', 'permit', 'masterName'];
    const suggestions = names.flatMap((name) => suggestionFor(name) ?? []);

    expect(suggestions).not.toEqual([]);
    for (const name of suggestions) expect(() => pass({ [name]: 200 })).not.toThrow();
  });

  it('named "timeout" gets the suggestion that fits this place', () => {
    expect(suggestionFor('timeout')).toBe(timeout);
  });

  it.each(['retries', 'retryCount', 'retryDelay'])('is not renamed if it is %s', (name) => {
    expect(suggestionFor(name)).toBeUndefined();
  });
});

describe('a number without a unit', () => {
  it.each([
    ['ttl', 30, 30_000],
    ['wait', 1.5, 1_500],
    ['wait', 4321.75, 4_322],
  ])('%s: %d becomes %d ms', (name, given, ms) => {
    const { message } = refusalOf(() => checkLockOptions({ [name]: given }));
    const rounded = message.includes('Math.ceil()') ? Math.ceil(given) : given;

    expect(checkLockOptions({ [name]: /write '(.+?)'/u.exec(message)?.[1] ?? rounded })).toEqual({ [name]: ms });
  });

  it.each([
    ['a lock', 30, (options: object) => checkLockOptions(options)],
    ['a job', 5_000, (options: object) => decorateWith(OnOneReplica('export', options))],
  ])('in place of the options of %s causes an error whose examples are valid', (_what, given, pass) => {
    const examples = [...refusalOf(() => pass(given as never)).message.matchAll(/\{ (\w+): (\S+) \}/gu)];

    expect(examples).not.toEqual([]);
    for (const [, name = '', duration = ''] of examples)
      expect(() => pass({ [name]: JSON.parse(duration) })).not.toThrow();
  });
});

describe('a key that names a parameter', () => {
  function controllerWith(template: string) {
    @Controller()
    class Orders {
      @Post()
      @WithLock(template)
      async pay(@Body() _dto: unknown, @Query('shop') _shop: string, @CurrentLock() lock: Lock): Promise<string> {
        return lock.key;
      }
    }
    return Orders;
  }

  it.each([
    { part: '{dto.id}', choice: 0, key: '7' },
    { part: '{dto.customer.id}', choice: 0, key: '8' },
    { part: '{req.query.shop}', choice: 0, key: 'north' },
    { part: '{shop}', choice: 1, key: 'north' },
    { part: '{customer.id}', choice: 2, key: '8' },
  ])('locks the intended value with the suggestion for $part', async ({ part, choice, key }) => {
    const [, ...suggestions] = refusalOf(() => controllerWith(part)).message.match(/\{.+?\}/gu) ?? [];
    const { url } = await startHttpApp({ controllers: [controllerWith(suggestions[choice] ?? '')] });

    const response = await fetch(`${url}?shop=north`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ id: 7, customer: { id: 8 } }),
    });

    expect(await response.text()).toBe(key);
  });
});
