import { describe, expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { ScheduleModule } from '@nestjs/schedule';
import { LockBackendError } from 'nestjs-redis-lock';
import { startContext } from '../../support/nest-context.js';
import { CATCH_UP, HOUR } from './support/fake-time.js';
import { Fleet, startReplicas, testingModules } from './support/fleet.js';

describe('a tick that runOnce() gets after a later tick', () => {
  async function runOutOfOrder(options: object) {
    const fleet = await new Fleet(testingModules()).start(1);
    const { locks } = fleet.replicas[0]!;
    const now = Date.now();
    const run = (ago: number): Promise<unknown> =>
      locks.runOnce('report', { due: new Date(now - ago), ...options }, () => ago);

    return { fleet, results: [await run(2_000), await run(0), await run(1_000), await run(1_000), await run(2_000)] };
  }
  const ran = (result: number) => ({ ran: true, result });
  const skipped = (reason: string) => ({ ran: false, reason });

  it('runs once without catchUp', async () => {
    const { fleet, results } = await runOutOfOrder({});

    expect(results).toEqual([ran(2_000), ran(0), ran(1_000), skipped('elsewhere'), skipped('elsewhere')]);
    expect(fleet.warnings).toEqual([]);
  });

  it('is late with catchUp, unless it has run', async () => {
    const { fleet, results } = await runOutOfOrder(CATCH_UP);

    expect(results).toEqual([ran(2_000), ran(0), skipped('late'), skipped('late'), skipped('elsewhere')]);
    expect(fleet.warnings).toEqual([expect.stringMatching(/"report" has missed.*later tick.*arrived first/u)]);
  });
});

it('runOnce() rethrows a LockBackendError from the job itself, and does not run the job again', async () => {
  const { locks } = (await startReplicas(1)).replicas[0]!;
  const error = new LockBackendError('Another Redis is down.', {});
  let runs = 0;
  const running = locks.runOnce('report', { due: new Date(), catchUp: HOUR }, () => {
    runs += 1;
    throw error;
  });

  await expect(running).rejects.toBe(error);
  expect(runs).toBe(1);
});

it('a replica that shuts down leaves its ticks to the others', async () => {
  const results: unknown[] = [];
  const fleet = await startReplicas(0);
  @Injectable()
  class AtShutdown {
    async beforeApplicationShutdown(): Promise<void> {
      results.push(await fleet.replicas[0]!.locks.runOnce('report', { due: new Date() }, () => 1));
    }
  }
  await (await fleet.add({}, [AtShutdown])).app.close();

  expect(results).toEqual([{ ran: false, reason: 'closed' }]);
});

describe('runOnce() refuses', () => {
  it.each<[unknown, RegExp]>([
    [undefined, /"options" is undefined: pass an object/u],
    [{}, /"due" is undefined: pass the scheduled time/u],
    [{ due: 1_765_000_000_000 }, /"due" is 1765000000000: pass/u],
    [{ due: new Date(NaN) }, /"due" is an invalid Date/u],
    [{ due: new Date(), wait: 1 }, /Unknown option "wait"/u],
    [{ due: new Date(), onInterrupted: 'repeat' }, /also pass catchUp/u],
  ])('%j', async (options, message) => {
    const { locks } = await startContext({ imports: [ScheduleModule.forRoot()] });
    await expect(locks.runOnce('job', options as never, () => 1)).rejects.toThrow(message);
  });
});
