// Two replicas use each kind of lock and run a job, with TLS and a distant Redis, while nothing goes wrong. They keep
// the module's default timeouts, and their health checks are polled all the time.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { Inject, Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { RedisLockModule, RedisLockService, WithLock, type LockOptions } from 'nestjs-redis-lock';
import { RedisLockHealthIndicator, type RedisLockHealth } from 'nestjs-redis-lock/terminus';
import { startUnder, type Conditions } from '../../chaos/harness/servers/conditions.js';
import { TOPOLOGIES, type TopologyName } from '../../chaos/harness/servers/start-topology.js';
import { eventually } from '../../support/eventually.js';
import { Fleet, type Replica } from '../jobs/support/fleet.js';

/** How often each replica has to use each kind of lock. The job has to run this often in total. */
const ROUNDS = 3;
const WORK_MS = 20;
/** Short enough for the test to wait until a lock is renewed. */
const SHORT_TTL = 2_000;
/** So long that no Redis replica is promoted during a test. */
const DOWN_AFTER_MS = 60_000;

@Injectable()
class Orders {
  constructor(@Inject(RedisLockService) private readonly locks: RedisLockService) {}

  @WithLock('order')
  async ship(): Promise<void> {
    this.locks.assertLocked('order');
    await sleep(WORK_MS);
  }
}

/** One round of a kind of lock. Both replicas run rounds at the same time. `own` is a key of this replica and kind. */
type Kind = (replica: Replica, other: Replica, own: string) => Promise<unknown>;

const work = ({ locks }: Replica, key: string | string[], options: LockOptions = {}): Promise<void> =>
  locks.withLock(key, options, () => sleep(WORK_MS));

const EXCLUSIVE_KINDS: Record<string, Kind> = {
  plain: (replica, _, own) => work(replica, own),
  renewed: ({ locks }, _, own) =>
    locks.withLock(own, { ttl: SHORT_TTL }, async (lock) => {
      const { expiresAt } = lock;
      await eventually(() => lock.expiresAt > expiresAt + SHORT_TTL / 10);
    }),
  'a hot key': (replica) => work(replica, 'hot'),
  'wait: 0': async ({ locks }, other, own) => {
    const lock = await locks.acquire(own, { wait: 0 });
    expect(await other.locks.tryAcquire(own)).toBeNull();
    expect(await lock.release()).toBe('released');
  },
  'renew: false': (replica) => work(replica, 'not renewed', { renew: false }),
  metadata: ({ locks }, other, own) =>
    locks.withLock('described', { metadata: own }, async () => {
      expect(await other.locks.inspect('described')).toMatchObject({ metadata: own });
    }),
  'several keys': (replica, _, own) => work(replica, ['from', 'to', own]),
  minHold: (replica) => work(replica, 'kept', { minHold: 5 * WORK_MS }),
  'lead()': async ({ locks }) => {
    const leading = new AbortController();
    await locks.lead('leader', { signal: leading.signal }, () => sleep(WORK_MS).then(() => leading.abort()));
    expect(leading.signal.aborted).toBe(true);
  },
  '@WithLock()': ({ app }) => app.get(Orders).ship(),
};

const ALL_KINDS: Record<string, Kind> = {
  ...EXCLUSIVE_KINDS,
  permits: (replica) => Promise.all([1, 2].map(() => work(replica, 'pool', { permits: 3 }))),
  'readers and a writer': (replica) =>
    Promise.all([true, true, false].map((shared) => work(replica, 'document', { shared }))),
  'handOff()': async ({ locks }, other, own) => {
    const lock = await locks.acquire(own);
    const ticket = await lock.handOff(SHORT_TTL);
    await other.locks.withLock(own, { ticket }, async ({ isContinued }) => {
      expect(isContinued).toBe(true);
      await sleep(WORK_MS);
    });
  },
};

interface Row extends Conditions {
  readonly topology: TopologyName;
  readonly minReplicas?: number;
}

const ROWS = [2, 30].flatMap((roundTripMs): Row[] => [
  ...TOPOLOGIES.map((topology) => ({ topology, roundTripMs })),
  { topology: 'single', roundTripMs, replicaRoundTripMs: 10 },
  // Sentinels would point a Redis replica straight at its master, past the relay. So replication is not delayed here.
  { topology: 'sentinel', roundTripMs, minReplicas: 1 },
]);

async function checkHealth({ app }: Replica, unhealthy: RedisLockHealth[]): Promise<RedisLockHealth> {
  const { locks: health } = await app.get(RedisLockHealthIndicator).check();
  if (health.status !== 'up') unhealthy.push(health);
  return health;
}

/** Resolves when both replicas are connected and subscribed. Their health is checked while they subscribe. */
async function startFleet(
  { topology: name, minReplicas, ...conditions }: Row,
  unhealthy: RedisLockHealth[],
): Promise<Fleet> {
  const { topology, optionsFor } = await startUnder(name, { ...conditions, tls: true }, DOWN_AFTER_MS);
  const options = { ...(await optionsFor(topology.connection)), ...(minReplicas && { minReplicas }) };
  const fleet = new Fleet(() => RedisLockModule.forRoot(options), { schedule: Cron('* * * * * *') });
  fleet.work = () => sleep(WORK_MS);

  for (const key of ['first', 'second']) {
    const replica = await fleet.add({}, [Orders, RedisLockHealthIndicator]);
    await replica.locks.withLock(key, () =>
      eventually(async () => (await checkHealth(replica, unhealthy)).wakeUps === 'open'),
    );
  }
  return fleet;
}

it.each(ROWS)('a healthy system loses no lock, stays up and logs no warning: %j', async (row) => {
  const unhealthy: RedisLockHealth[] = [];
  const fleet = await startFleet(row, unhealthy);
  const [first, second] = fleet.replicas as [Replica, Replica];
  const kinds = Object.entries(row.topology === 'quorum' ? EXCLUSIVE_KINDS : ALL_KINDS);
  const lost: string[] = [];
  const failures: string[] = [];
  const rounds = new Map<string, number>();
  const loops: Promise<unknown>[] = [];
  let isOver = false;

  const repeat = async (name: string, round: () => Promise<unknown>): Promise<void> => {
    for (let count = 0; !isOver; count += 1) {
      rounds.set(name, count);
      await round();
    }
  };
  const start = (name: string, round: () => Promise<unknown>): void =>
    void loops.push(repeat(name, round).catch((error: unknown) => failures.push(`${name}: ${String(error)}`)));
  const unfinished = (): string[] =>
    [...rounds, ['the job', fleet.runs.length] as const].filter(([, count]) => count < ROUNDS).map(([name]) => name);

  for (const [index, replica] of fleet.replicas.entries()) {
    const other = replica === first ? second : first;
    replica.locks.events$.subscribe((event) => event.type === 'lost' && lost.push(event.error.message));
    for (const [kind, round] of kinds) start(`${kind} ${index}`, () => round(replica, other, `${kind} ${index}`));
    start(`the health check ${index}`, () => checkHealth(replica, unhealthy));
  }

  // A timeout is ignored here, because the assertion below names what has not run.
  await eventually(() => failures.length > 0 || unfinished().length === 0).catch(() => undefined);
  isOver = true;
  await Promise.all(loops);
  await Promise.all(fleet.replicas.map(({ app }) => app.close()));

  expect({ failures, unfinished: unfinished(), lost, log: fleet.log.at('warn', 'error', 'fatal') }).toEqual({
    failures: [],
    unfinished: [],
    lost: [],
    log: [],
  });
  expect(unhealthy[0]).toBeUndefined();
  expect(fleet.outcomes).toContain('succeeded');
});
