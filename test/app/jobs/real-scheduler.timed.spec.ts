import { expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { OnOneReplica } from 'nestjs-redis-lock';
import { blockEventLoop } from '../../support/block-event-loop.js';
import { eventually } from '../../support/eventually.js';
import { Fleet, testingModules } from './support/fleet.js';

const EVERY_SECOND = '* * * * * *';

it('if a run blocks the only replica, the ticks that its scheduler could not fire are reported', async () => {
  const fleet = await new Fleet(testingModules(), { schedule: Cron(EVERY_SECOND) }).start(1);
  fleet.work = () => {
    if (fleet.runs.length === 1) blockEventLoop(2_200);
  };

  await eventually(() => fleet.runs.length >= 2);
  expect(fleet.warnings).toContainEqual(expect.stringMatching(/"export" has missed its tick/u));
});

it('a tick is told apart from a call by another unnamed cron job with the same pattern', async () => {
  const calls = { first: 0, second: 0 };
  @Injectable()
  class Jobs {
    @Cron(EVERY_SECOND)
    async first(): Promise<void> {
      calls.first += 1;
      await this.second();
    }

    @Cron(EVERY_SECOND)
    @OnOneReplica('second')
    async second(): Promise<void> {
      calls.second += 1;
    }
  }
  const fleet = new Fleet(testingModules());
  await fleet.add({}, [Jobs]);
  await eventually(() => calls.first > 0 && fleet.events.length === 2 * calls.first);

  // One run is the tick, and the other one the call by the first job.
  expect(calls.second).toBe(2 * calls.first);
});
