import { expect, it } from '@jest/globals';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { OnOneReplica, WithLock } from 'nestjs-redis-lock';
import { applyDecorators } from '../../support/apply-decorators.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { startContext } from '../../support/nest-context.js';
import { rejection } from '../../support/watch.js';

it.each<[name: string, decorator: unknown]>([
  ['@OnOneReplica()', OnOneReplica('job')],
  ['@WithLock()', WithLock('job')],
])('the error of a scheduled method that is not async names %s', async (name, decorator) => {
  class Jobs {
    run(): unknown {
      return 'done';
    }
  }
  applyDecorators(Jobs.prototype, 'run', [Cron(DISTANT_PATTERN), decorator as MethodDecorator]);
  const { app } = await startContext({ imports: [ScheduleModule.forRoot()], providers: [Jobs] });

  const error = await rejection(Promise.resolve(app.get(Jobs).run()));
  expect(error.message.match(/@\w+\(\)/gu)).toEqual([name]);
});
