import { setTimeout as sleep } from 'node:timers/promises';
import { SHORT_LEASE } from './terms.mjs';

/** How long the callers of most apps wait for a lock. */
const WAIT_MS = 1_000;
/** Longer than anything in this benchmark takes. */
const TIMEOUT_MS = 5_000;

/** The apps of a contestant. All have the same handlers. */
export const APPS = {
  replica: { wait: WAIT_MS },
  'other replica': { wait: WAIT_MS },
  cron: { wait: 0, hasCronJobs: true },
  'other cron': { wait: 0, hasCronJobs: true },
  patient: { wait: TIMEOUT_MS },
};

/** One replica holds the lock for longer than another one waits for it. Afterwards, the other replica has to get it. */
const overlap =
  (name, { headStart = 0 } = {}) =>
  async ({ start }) => {
    const [one, other] = await Promise.all(['replica', 'other replica'].map(start));
    const first = one.get(name);
    const hasEntered = await Promise.race([one.until('entered', name).then(() => true), first.then(() => false)]);
    if (!hasEntered) return { first: await first };
    await sleep(headStart);
    const second = other.get(name);
    const overlapped = await Promise.race([other.until('entered', name).then(() => true), second.then(() => false)]);
    one.open(name);
    other.open(name);
    return { overlapped, first: await first, second: await second, later: await other.get(name) };
  };

async function playRoutes({ start }) {
  const app = await start('replica');
  const paths = { above: {}, below: {}, guarded: { role: 'admin' }, refused: { role: 'guest' }, missing: {} };
  const answers = Object.entries(paths).map(async ([name, headers]) => [
    name,
    await app.get(name === 'refused' ? 'guarded' : name, headers),
  ]);
  return Object.fromEntries(await Promise.all(answers));
}

/** Deletes the key while the handler works. The handler goes on for longer than a lease. */
async function playLoss({ start, redis, redisKey }) {
  const app = await start('replica');
  const first = app.get('lost');
  await app.until('entered', 'lost');
  if ((await redis.command('DEL', redisKey('lost'))) !== 1) throw new Error('there was no key to delete');
  await sleep(2 * SHORT_LEASE);
  const notified = app.count('notified', 'lost') > 0;
  app.open('lost');
  const canNotify = app.count('listens', 'lost') > 0;
  return { canNotify, notified, first: await first };
}

/** For how many seconds the jobs are counted. */
const SECONDS = 3;

/** Two replicas of an app have the same jobs, which are due every second. Counts how often each job runs in a second. */
async function playCron({ start }) {
  const apps = await Promise.all(['cron', 'other cron'].map(start));
  const begin = Math.ceil(Date.now() / 1_000) + 1;
  const seconds = Array.from({ length: SECONDS }, (_, index) => begin + index);
  await Promise.all([...seconds, begin + SECONDS].flatMap((second) => apps.map((app) => app.until('ticked', second))));
  const runs = (name) => seconds.map((second) => apps.reduce((sum, app) => sum + app.count(name, second), 0));
  const hasErrors = apps.some((app) => app.count('error', 'Scheduler') > 0);
  return { above: runs('cron-above'), below: runs('cron-below'), hasErrors };
}

/** Longer than any answer takes that does not wait for a lock. */
const AT_ONCE_MS = 1_500;
const END_MS = 10_000;

/** Sends SIGTERM while a handler and a job hold locks, and a request waits for the handler's lock. */
async function playShutdown({ start, redis, redisKey }) {
  const app = await start('patient');
  const holder = app.get('shutdown');
  await app.until('entered', 'shutdown');
  app.callJob();
  await app.until('entered', 'job');
  const waiter = app.get('shutdown');
  // Nothing shows when the request begins to wait for the lock.
  await sleep(300);
  app.terminate();
  await Promise.race([waiter, sleep(AT_ONCE_MS)]);
  app.open('shutdown');
  const answers = { holder: await holder, waiter: await waiter };
  // Now the handlers have ended, but the job has not.
  await Promise.race([app.ended, sleep(AT_ONCE_MS)]);
  app.open('job');
  const hasEnded = await Promise.race([app.ended.then(() => true), sleep(END_MS, false)]);
  return {
    ...answers,
    finished: app.count('finished', 'job') > 0,
    hasEnded,
    keysLeft: await redis.command('EXISTS', redisKey('shutdown'), redisKey('job')),
  };
}

async function playDown({ start, redis }) {
  const app = await start('replica');
  await redis.stop();
  return { first: await app.get('below') };
}

/** All scenes run at once, except the last one, which stops Redis. */
export const SCENES = {
  routes: playRoutes,
  busy: overlap('busy'),
  observable: overlap('observable'),
  stream: overlap('stream'),
  lease: overlap('lease', { headStart: 2.5 * SHORT_LEASE }),
  loss: playLoss,
  cron: playCron,
  shutdown: playShutdown,
  down: playDown,
};
