// A deploy under conditions of production: processes of the last release and of today's build share one Redis, with TLS
// and some milliseconds away. Nothing fails but the master in one test, so no caller may get an error.
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { QUANTUM_MS } from '../../../lib/api/constants.js';
import { check } from '../../chaos/harness/checker/check.js';
import type { Section } from '../../chaos/harness/checker/history.js';
import { now } from '../../chaos/harness/clock.mjs';
import { startUnder, type AppOptions, type Conditions } from '../../chaos/harness/servers/conditions.js';
import { TOPOLOGIES, type TopologyName } from '../../chaos/harness/servers/start-topology.js';
import type { Topology } from '../../chaos/harness/servers/topology.js';
import type { WorkerProcess } from '../../chaos/harness/workers/worker-process.js';
import { Workers, type CrowdSettings } from '../../chaos/harness/workers/workers.js';
import { prepare } from '../../chaos/torture/prepare.mjs';
import { eventually } from '../../support/eventually.js';
import { LAST_RELEASE } from '../../support/last-release.js';
import type { RedisServer } from '../../support/redis-server.js';
import { HANG_TIMEOUT_MS, TEST_LIMIT_MS } from '../../support/timeouts.mjs';
import { EVERY_SECOND, expectNoTickTwice, HEAD_START_MS, ProcessFleet, type Replica } from '../jobs/replica-fleet.js';

const PRODUCTION: Conditions = { tls: true, roundTripMs: 4 };
/** So long that no Redis replica is promoted during a test. */
const NEVER_DOWN_MS = 60_000;
const DOWN_AFTER_MS = 2_000;

/** A comparison lasts until the busiest process has had this many locks. */
const LOCKS = 200;
/** A process admits between 3 and 20 readers in a turn, so it takes this many for the shares to even out. */
const READER_LOCKS = 2_000;
/** Each process has to get at least this share of the locks that the busiest one with the same settings gets. */
const FAIR_SHARE = 0.75;
/** A process's share grows with its quantum, whose default may differ between the versions. */
const SAME_TURNS = { ms: QUANTUM_MS };

let builds: ReturnType<typeof prepare>;

beforeAll(() => {
  builds = prepare({ other: LAST_RELEASE });
});
afterAll(() => builds.remove());
afterEach(expectNoTickTwice);

class MixedFleet {
  readonly #workers = new Workers();

  private constructor(
    readonly topology: Topology,
    private readonly options: AppOptions,
  ) {}

  static async on(name: TopologyName, downAfterMs = NEVER_DOWN_MS): Promise<MixedFleet> {
    const { topology, optionsFor } = await startUnder(name, PRODUCTION, downAfterMs);
    return new MixedFleet(topology, await optionsFor(topology.connection));
  }

  get sections(): Section[] {
    return [...this.#workers.history.sections.values()];
  }

  /** Starts one process of each version, the older one first. */
  async addPair(settings: CrowdSettings, module: { minReplicas?: number } = {}): Promise<WorkerProcess[]> {
    const { connection, ...options } = this.options;
    const start = (library: string): Promise<WorkerProcess> =>
      this.#workers.start(connection, settings, { ...options, ...module, quantum: SAME_TURNS, library });
    return [await start(builds.otherLibrary), await start(builds.library)];
  }

  /** Sends each ticket of one process to the other, also a ticket that is already waiting. */
  exchangeTickets(pair: readonly WorkerProcess[]): void {
    const { handOffs, sections } = this.#workers.history;
    const sent = new Set<string>();
    const send = (): void => {
      for (const [ticket, { section }] of [...handOffs].filter(([each]) => !sent.has(each))) {
        sent.add(ticket);
        pair.find(({ name }) => name !== sections.get(section)?.worker)?.send({ type: 'ticket', ticket });
      }
    };

    for (const { child } of pair) child.on('message', send);
    send();
  }

  expectNoViolation(): void {
    const { history } = this.#workers;
    const errors = Object.keys(history.counts).filter((outcome) => outcome !== 'released');
    const lost = this.sections.filter(({ isHeldAtBegin, end }) => !isHeldAtBegin || end?.lost !== undefined);

    expect({ ...check(history), troubles: history.troubles, errors, lost }).toMatchObject({
      overlaps: [],
      tokenDisorder: [],
      goneEarly: [],
      wronglyContinued: [],
      troubles: [],
      errors: [],
      lost: [],
    });
  }
}

/** Checks that these processes get about as many locks as each other, from when all of them have had another one. */
async function expectFairTurns(workers: readonly WorkerProcess[], lockCount = LOCKS): Promise<void> {
  const countFromNow = (): (() => number[]) => {
    const before = workers.map(({ got }) => got);
    return () => workers.map(({ got }, index) => got - (before[index] ?? NaN));
  };

  const warmUp = countFromNow();
  await eventually(() => Math.min(...warmUp()) > 0, HANG_TIMEOUT_MS);
  const locks = countFromNow();
  await eventually(() => Math.max(...locks()) >= lockCount, HANG_TIMEOUT_MS);

  expect(Math.min(...locks()) / Math.max(...locks())).toBeGreaterThanOrEqual(FAIR_SHARE);
}

it.each(TOPOLOGIES.flatMap((name) => [1, 10].map((callers) => [name, callers] as const)))(
  'both versions take turns on a hot key: %s, %d callers in each process',
  async (name, callers) => {
    const fleet = await MixedFleet.on(name);

    await expectFairTurns([...(await fleet.addPair({ callers })), ...(await fleet.addPair({ callers }))]);
    fleet.expectNoViolation();
  },
);

it('both versions share permits', async () => {
  const fleet = await MixedFleet.on('single');
  const settings = { callers: 3, permits: 3, holdMs: 20 };

  await expectFairTurns([...(await fleet.addPair(settings)), ...(await fleet.addPair(settings))]);
  fleet.expectNoViolation();
});

it('readers and writers of both versions take turns', async () => {
  const fleet = await MixedFleet.on('single');
  const readers = await fleet.addPair({ callers: 3, shared: true });
  const writers = await fleet.addPair({});

  await Promise.all([expectFairTurns(readers, READER_LOCKS), expectFairTurns(writers)]);
  fleet.expectNoViolation();
});

// A lease from a ticket has to be extended if the ticket is shorter than the `ttl`, and shortened if it is longer.
it.each([20_000, 60_000])('each version continues the locks that the other hands off for %d ms', async (handOffFor) => {
  const fleet = await MixedFleet.on('single');
  const pair = await fleet.addPair({ ttl: 30_000, plan: { handOffFor } });
  fleet.exchangeTickets(pair);

  await expectFairTurns(pair);
  const withTickets = fleet.sections.filter(({ plan }) => plan?.ticket !== undefined);
  expect(new Set(withTickets.map(({ worker }) => worker)).size).toBe(2);
  expect(withTickets.filter(({ isContinued }) => isContinued !== true)).toEqual([]);
  fleet.expectNoViolation();
});

it('with minReplicas, both versions keep their locks through a failover, and take turns before and after it', async () => {
  const [ttl, module] = [15_000, { minReplicas: 1 }];
  const fleet = await MixedFleet.on('sentinel', DOWN_AFTER_MS);
  await fleet.addPair({ key: 'kept', shared: true, ttl, plan: { work: TEST_LIMIT_MS } }, module);
  const pair = await fleet.addPair({ callers: 3, ttl }, module);
  await expectFairTurns(pair);

  const [master] = (await fleet.topology.masters()) as [RedisServer];
  await master.kill();
  const killedAt = now();
  await fleet.topology.untilPromoted?.(master);
  await expectFairTurns(pair);

  // Only the new master can have extended a lease that far.
  const kept = fleet.sections.filter(({ keys }) => keys.includes('kept'));
  await eventually(() => kept.every(({ heldUntil }) => heldUntil > killedAt + ttl));
  expect(kept).toHaveLength(2);
  fleet.expectNoViolation();
});

it('a run finishes, and each tick runs once, if a deploy and its rollback stop replicas during a job', async () => {
  const job = { name: 'export', schedule: EVERY_SECOND, work: 600 };
  const { topology, optionsFor } = await startUnder('single', PRODUCTION);
  const fleet = await ProcessFleet.of([job], await optionsFor(topology.connection));

  // The replica whose clock is furthest ahead claims the ticks, so each one has the job until it is stopped.
  const replace = async (replica: Replica, library: string, clockAhead: number): Promise<Replica> => {
    const successor = await fleet.add({ library, clockAhead });
    const runs = replica.lines('began', job.name).length;
    await eventually(() => replica.lines('began', job.name).length > runs);
    await replica.stop();
    return successor;
  };

  const before = await fleet.add({ library: builds.otherLibrary, clockAhead: HEAD_START_MS });
  const deployed = await replace(before, builds.library, HEAD_START_MS / 2);
  const rolledBack = await replace(deployed, builds.otherLibrary, 0);
  await eventually(() => rolledBack.lines('succeeded', job.name).length >= 2);
  await fleet.stopAll();

  const succeeded = fleet.lines('succeeded', job.name).map(({ due }) => due);
  expect(succeeded.toSorted()).toEqual(fleet.ticksOf(job.name));
  expect(fleet.gapsOf(job.name)).toEqual([]);
  expect([...fleet.warningsAbout(job.name), ...fleet.lines('error')]).toEqual([]);
});
