import { describe, expect, it } from '@jest/globals';
import type { Type } from '@nestjs/common';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { OnOneReplica, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { applyDecorators } from '../../support/apply-decorators.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { startContext } from '../../support/nest-context.js';
import { startModule } from '../../support/start-module.js';
import { rejection } from '../../support/watch.js';

describe.each<[name: string, decorator: (key: string, options: object) => unknown]>([
  ['@OnOneReplica()', OnOneReplica],
  ['@WithLock()', WithLock],
])('an error of a scheduled method names %s', (name, decorator) => {
  /** @param result - what the method returns. The method is not async. */
  function jobsWith(result: unknown, options: object = {}): Type<{ run(): unknown }> {
    class Jobs {
      run(): unknown {
        return result;
      }
    }
    applyDecorators(Jobs.prototype, 'run', [Cron(DISTANT_PATTERN), decorator('job', options) as MethodDecorator]);
    return Jobs;
  }

  async function decoratorsInError(jobs: { run(): unknown }): Promise<unknown> {
    const error = await rejection(Promise.resolve(jobs.run()));
    return error.message.match(/@\w+\(\)/gu);
  }

  it.each([
    ['the method returns no promise', 'done', {}],
    ['the function for its metadata returns no string', Promise.resolve(), { metadata: () => 1 }],
  ])('if %s', async (_, result, options) => {
    const Jobs = jobsWith(result, options);
    const { app } = await startContext({ imports: [ScheduleModule.forRoot()], providers: [Jobs] });

    expect(await decoratorsInError(app.get(Jobs))).toEqual([name]);
  });

  it('if the lock service is a mock', async () => {
    const Jobs = jobsWith(Promise.resolve());
    const module = await startModule({ providers: [Jobs, { provide: RedisLockService, useValue: {} }] });

    expect(await decoratorsInError(module.get(Jobs))).toEqual([name]);
  });
});
