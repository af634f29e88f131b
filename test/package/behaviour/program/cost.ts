// Counts the commands that a real Redis runs, including those inside scripts, and the searches of `cron`.
import type { Observation } from '../record-format.js';
import { dailyJob, HOUR, SECOND, type NewWorld, type World } from './world.js';

/** Each scene starts its apps, and returns the function whose Redis commands are counted. */
const SCENES: Record<string, (world: World) => Promise<() => Promise<unknown>>> = {
  'a free lock': async (world) => {
    const locks = await world.startApp();
    return warmedUp((key) => locks.withLock(key, () => undefined));
  },

  'a holder and its waiter': async (world) => {
    const [holder, waiter] = [await world.startApp(), await world.startApp()];
    return warmedUp(async (key) => {
      const lock = await holder.acquire(key, { ttl: HOUR });
      const waiting = waiter.withLock(key, () => undefined, { wait: HOUR });
      await world.untilQuiet();
      await lock.release();
      await waiting;
    });
  },

  'a tick': async (world) => {
    const locks = await world.startApp();
    await locks.runOnce('first', { due: new Date() }, () => undefined);

    let runs = 0;
    locks.addJob('report', dailyJob(Date.now() + 15 * SECOND), {}, () => void (runs += 1));
    await world.pass(10 * SECOND);

    return async () => {
      await world.pass(10 * SECOND);
      if (runs !== 1) throw new Error(`The tick ran ${runs} times.`);
    };
  },

  'an idle hour with 1 job': (world) => idleHour(world, 1),
  'an idle hour with 1000 jobs': (world) => idleHour(world, 1_000),
};

/** The first use connects, loads the scripts and checks the permissions. */
async function warmedUp(use: (key: string) => Promise<unknown>): Promise<() => Promise<unknown>> {
  await use('first');
  return () => use('second');
}

async function idleHour(world: World, jobs: number): Promise<() => Promise<unknown>> {
  const locks = await world.startApp();
  for (let job = 0; job < jobs; job += 1) locks.addJob(`report:${job}`, dailyJob(Date.now() + 12 * HOUR), {}, () => {});

  await world.pass(10 * SECOND);
  return () => world.pass(HOUR);
}

export async function observeCost(newWorld: NewWorld): Promise<Observation[]> {
  const observations: Observation[] = [];
  for (const [name, prepare] of Object.entries(SCENES)) {
    const world = await newWorld();
    const count = await world.countCommands(await prepare(world));
    observations.push({ fact: 'commands', at: [name], value: String(count) });
    await world.close();
  }

  const searches = await countSearches(await newWorld());
  return [{ fact: 'searches by cron', at: ['an idle hour'], value: String(searches) }, ...observations];
}

/** Counts `cron`'s slow searches for the next tick. Jobs with the same pattern share them, so this one has its own. */
async function countSearches(world: World): Promise<number> {
  const job = dailyJob(Date.now() + 6 * HOUR);
  const search = job.cronTime.getNextDateFrom.bind(job.cronTime);
  let searches = 0;
  job.cronTime.getNextDateFrom = (...args) => {
    searches += 1;
    return search(...args);
  };

  (await world.startApp()).addJob('searched', job, {}, () => {});
  await world.pass(10 * SECOND);
  const atStart = searches;
  await world.pass(HOUR);
  await world.close();
  return searches - atStart;
}
