import { expect, it, jest } from '@jest/globals';
import { startRedis } from '../../support/redis-server.js';
import { startServerlessCache } from '../../support/serverless-cache.js';
import { Fleet, lastTick, modulesOn, NAME } from './support/fleet.js';

it('on a server that refuses TIME in scripts, one of three replicas runs each tick', async () => {
  const { connection } = await startServerlessCache(['no TIME in scripts']);
  const fleet = await new Fleet(modulesOn(connection)).start(3);
  const due = lastTick();
  for (const tick of [due, due + 1_000]) await fleet.fire(tick);

  expect(fleet.runs).toHaveLength(2);
  expect(await fleet.replicas[0]!.locks.lastRun(NAME)).toMatchObject({ due: due + 1_000, state: 'succeeded' });
  expect(fleet.warnings).toEqual([]);
});

it('a job runs with one warning if the clock of Redis is far behind', async () => {
  const fleet = await new Fleet(modulesOn((await startRedis()).url)).start(1);
  const realNow = Date.now;
  const ahead = jest.spyOn(Date, 'now').mockImplementation(() => realNow() + 90_000);
  try {
    const due = lastTick();
    for (const tick of [due - 1_000, due]) await fleet.fire(tick);
  } finally {
    ahead.mockRestore();
  }

  expect(fleet.outcomes).toEqual(['succeeded', 'succeeded']);
  expect(fleet.warnings).toEqual([expect.stringMatching(/Redis clock is \d+ s behind/u)]);
});
