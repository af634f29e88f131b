// The default `catchUp` on a real Redis.
import { expect, it } from '@jest/globals';
import { commandCounts, resetCommandCounts } from '../../support/command-stats.js';
import { eventually } from '../../support/eventually.js';
import { startRedis } from '../../support/redis-server.js';
import { Fleet, modulesOn, nextTick, type DecoratorOptions } from './support/fleet.js';

it('a tick runs once if Redis is down at its time, and returns without its data', async () => {
  const redis = await startRedis();
  const fleet = await new Fleet(modulesOn(redis.url), { options: { backendWait: 0 } }).start(2);
  const due = nextTick();
  await fleet.fire(due);

  await redis.kill();
  const firing = fleet.fire(due + 1_000);
  await eventually(() => Date.now() > due + 2_000);
  await redis.restart();
  await firing;

  expect(fleet.outcomes).toEqual(['skipped: elsewhere', 'skipped: elsewhere', 'succeeded', 'succeeded']);
});

it('a replica that loses the claim sends no more scripts than with catchUp: 0', async () => {
  const scriptsOfLoser = async (options: DecoratorOptions): Promise<number> => {
    const { url } = await startRedis();
    const fleet = await new Fleet(modulesOn(url), { options }).start(2);
    const [claimant, loser] = fleet.replicas;
    let scripts = 0;

    // The first tick loads the scripts.
    for (const due of [nextTick(), nextTick() + 1_000]) {
      await claimant!.fire(due);
      await resetCommandCounts(url);
      await loser!.fire(due);
      const { eval: loaded = 0, evalsha: cached = 0 } = await commandCounts(url);
      scripts = loaded + cached;
    }
    return scripts;
  };

  expect(await scriptsOfLoser({})).toBeLessThanOrEqual(await scriptsOfLoser({ catchUp: 0 }));
});
