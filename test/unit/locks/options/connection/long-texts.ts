import { expect } from '@jest/globals';
import { RedisLockOptionsError } from '../../../../../lib/api/errors/redis-lock-options.error.js';
import { assertLocation } from '../../../../../lib/locks/options/ignored-location.js';
import { findSettingsBesideFactory } from '../../../../../lib/locks/options/ignored-options.js';
import { resolveOptions } from '../../../../../lib/locks/options/module-options.js';
import { parseArguments } from '../../../../../lib/ops/cli/arguments.js';
import { UsageError } from '../../../../../lib/ops/cli/report.js';
import { readTarget } from '../../../../../lib/ops/cli/target.js';

const MAX_MESSAGE_LENGTH = 1_000;

/** Characters that have a meaning in an address or an argument, and a plain one. */
export const UNITS = ['x', ' ', ':', '-', '/', '@', '#', '"'];

/** Only reads the options, and connects to nothing. */
export function check(options: object, beside: object = {}): void {
  assertLocation(options, resolveOptions(options), findSettingsBesideFactory(beside));
}

/** Each of these passes a long text to the module or the CLI, and fails if the refusal has a long message. */
export const READERS = {
  'a URL': expectingShortRefusal((long) => check({ connection: `redis://${long}!` })),
  'a host': expectingShortRefusal((long) => check({ connection: { host: `${long}!` } })),
  'the name of an option': expectingShortRefusal((long) => check({ defaults: { [long]: 1 } })),
  'a name beside the factory': expectingShortRefusal((long) => check({}, { [long]: 1 })),
  'a host beside the factory': expectingShortRefusal((long) => check({}, { host: `${long}!` })),
  'an argument': expectingShortRefusal((long) => parseArguments(['inspect', `-${long}`])),
  REDIS_URL: expectingShortRefusal((long) => readTarget({}, { REDIS_URL: `a${long}!` })),
  REDIS_HOST: expectingShortRefusal((long) => readTarget({}, { REDIS_HOST: `a${long}!` })),
  '--sentinel': expectingShortRefusal((long) => readTarget({ url: ['a:1'], sentinel: long }, {})),
};

function expectingShortRefusal(use: (long: string) => unknown): (long: string) => void {
  return (long) => {
    for (const each of [long, long.slice(0, 500)])
      expect(messageOf(() => use(each)).length).toBeLessThan(MAX_MESSAGE_LENGTH);
  };
}

function messageOf(run: () => unknown): string {
  try {
    run();
    return '';
  } catch (error) {
    if (error instanceof RedisLockOptionsError || error instanceof UsageError) return error.message;
    throw error;
  }
}
