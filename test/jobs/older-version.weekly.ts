// Jobs during a deploy: replicas of a version without records share one Redis with replicas of this version.
//   npm run test:all -- --testMatch '**/test/jobs/*.weekly.ts'
// It builds both packages, so it needs the history of the repository. OTHER names another commit, or a built clone.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { atAnySpeed } from '../support/at-any-speed.js';
import { eventually } from '../support/eventually.js';
import { prepare } from '../torture/prepare.mjs';
import { EVERY_SECOND, Fleet, HEAD_START_MS, startBeforeTick, type JobPlan, type Replica } from './replica-fleet.js';

const OTHER = process.env.OTHER ?? '3e7680b3';
const CATCH_UP = { catchUp: 3_600_000 };

const SHORT: readonly JobPlan[] = [
  { name: 'short', pattern: EVERY_SECOND },
  { name: 'short-made-up', pattern: EVERY_SECOND, options: CATCH_UP },
  { name: 'busy', pattern: EVERY_SECOND, work: 600 },
  { name: 'busy-repeated', pattern: EVERY_SECOND, work: 600, options: { ...CATCH_UP, onInterrupted: 'repeat' } },
];
/** These drop ticks, because a run takes longer than the period. */
const OVERLONG: readonly JobPlan[] = [
  { name: 'overlong', pattern: EVERY_SECOND, work: 1_800 },
  { name: 'overlong-made-up', pattern: EVERY_SECOND, work: 1_800, options: CATCH_UP },
];
const JOBS = [...SHORT, ...OVERLONG];

let packages: ReturnType<typeof prepare>;

beforeAll(() => {
  packages = prepare({ 'no-build': false, other: OTHER });
});

afterAll(() => packages.remove());

const addNew = (fleet: Fleet, clockAhead = 0): Promise<Replica> => fleet.add({ library: packages.library, clockAhead });

function addOld(fleet: Fleet, clockAhead = 0): Promise<Replica> {
  const jobs = fleet.jobs.map(({ options: _options, ...job }) => job);
  return fleet.add({ library: packages.otherLibrary, isOld: true, clockAhead, jobs });
}

async function untilMoreRuns(source: Fleet | Replica, count: number, jobs = SHORT): Promise<void> {
  const wanted = jobs.map(({ name }) => ({ name, runs: source.lines('began', name).length + count }));
  await eventually(() => wanted.every(({ name, runs }) => source.lines('began', name).length >= runs));
}

function expectEachTickOnce(fleet: Fleet): void {
  for (const { name } of JOBS) expect({ name, twice: fleet.repeatedTicksOf(name) }).toEqual({ name, twice: [] });
  for (const { name } of SHORT) {
    const found = { name, gaps: fleet.gapsOf(name), warnings: fleet.warningsAbout(name) };
    expect(found).toEqual({ name, gaps: [], warnings: [] });
  }
  expect(fleet.lines('error')).toEqual([]);
}

it.each([
  ['the old ones are first', HEAD_START_MS, 0],
  ['the new ones are first', 0, HEAD_START_MS],
  ['both are due at the same moment', 0, 0],
])('old and new replicas run each tick once between them if %s', (_, oldAhead, newAhead) =>
  atAnySpeed(250, [], async () => {
    const fleet = await Fleet.of(JOBS);
    const old = await Promise.all([addOld(fleet, oldAhead), addOld(fleet, oldAhead)]);
    await untilMoreRuns(fleet, 1);
    const [first] = await Promise.all([addNew(fleet, newAhead), addNew(fleet, newAhead)]);
    await untilMoreRuns(fleet, 6);

    // The deploy ends, and one of the new replicas restarts.
    await Promise.all(old.map((replica) => replica.stop()));
    await first.stop();
    await (await addNew(fleet, newAhead)).settle();
    await untilMoreRuns(fleet, 2);

    expectEachTickOnce(fleet);
    expect(old.flatMap((replica) => replica.lines('began', 'short'))).not.toEqual([]);
  }),
);

it('a new replica that restarts beside old ones neither repeats their ticks nor reports them as missed', () =>
  atAnySpeed(250, [], async () => {
    const fleet = await Fleet.of(JOBS);
    const first = await addNew(fleet);
    await untilMoreRuns(first, 2);
    const old = await addOld(fleet, HEAD_START_MS);
    await untilMoreRuns(old, 2);

    // No replica that keeps records sees these ticks.
    await first.stop();
    await untilMoreRuns(old, 3);
    await (await addNew(fleet)).settle();

    expectEachTickOnce(fleet);
  }));

// With a tick in each second, the next tick makes the record right again. A daily job has no such help.
it.each([
  ['has seen the tick', false],
  ['was down at the tick', true],
])('a daily tick that an old replica has run is neither repeated nor missed, if the new replica %s', (_, isDown) =>
  atAnySpeed(150, [], async () => {
    const jobs = [
      { name: 'short' },
      { name: 'short-made-up', options: CATCH_UP },
      { name: 'long', work: 2_000 },
      { name: 'long-made-up', work: 2_000, options: CATCH_UP },
    ];
    const { fleet, due } = await startBeforeTick(jobs, async (starting) => {
      const [, added] = await Promise.all([addOld(starting, HEAD_START_MS), addNew(starting)]);
      await starting.untilRecorded();
      if (isDown) await added.stop();
    });
    await eventually(() => jobs.every(({ name }) => fleet.lines('finished', name).length > 0));

    // The key of the tick is the only trace of an old replica. It expires after a minute.
    if (isDown) await addNew(fleet);
    await fleet.settle();
    await fleet.stopAll();
    await fleet.server.command('DEL', 'none', ...((await fleet.server.command('KEYS', 'lock:*@*')) as string[]));
    await (await addNew(fleet)).settle();

    const found = jobs.map(({ name }) => ({ name, ticks: fleet.ticksOf(name), warnings: fleet.warningsAbout(name) }));
    expect(found).toEqual(jobs.map(({ name }) => ({ name, ticks: [due], warnings: [] })));
  }),
);

it.each(['lock:', ''])('list() of the old version shows no record as a lock, with the keyPrefix %j', async (prefix) => {
  // They have a record, but no tick and so no lock.
  const jobs = [{ name: 'yearly', pattern: `0 0 1 ${((new Date().getUTCMonth() + 6) % 12) + 1} *` }];
  const fleet = await Fleet.of(jobs, { keyPrefix: prefix });
  await fleet.server.command('ACL', 'SETUSER', 'locks', '+scan', ...(prefix === '' ? ['~*', '&*'] : []));
  await (await addNew(fleet)).settle();
  await fleet.untilRecorded();

  const old = await fleet.add({ library: packages.otherLibrary, isOld: true, jobs: [] });
  old.program.kill('SIGUSR2');
  await old.program.printed(/"list".*\n/u);

  const keys = old.lines('list')[0]?.keys ?? [];
  expect(keys).toContainEqual(expect.stringMatching(/^pulse@/u));
  expect(keys.filter((key) => !/^pulse(?:@[\d:.TZ-]+)?$/u.test(key))).toEqual([]);
});
