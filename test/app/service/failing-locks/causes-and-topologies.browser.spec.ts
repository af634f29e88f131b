// Crosses each cause of failing locks with each topology, and with each place where an operator looks.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { RedisLockHealthIndicator } from 'nestjs-redis-lock/terminus';
import type { Browser } from 'playwright-core';
import { STARTS, type TopologyName } from '../../../chaos/harness/servers/start-topology.js';
import type { Topology } from '../../../chaos/harness/servers/topology.js';
import { cleanUp } from '../../../support/clean-up.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp } from '../../../support/http-app.js';
import { openBrowser } from '../../../support/open-browser.js';
import type { RedisServer } from '../../../support/redis-server.js';
import { stopsLocks, TROUBLES, type Trouble } from '../../../support/server-troubles.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import { runJson } from '../../cli/run-command.js';

interface Setup {
  readonly topology: TopologyName;
  /** How many of the servers that store the lock are in trouble. */
  readonly struck: number;
  /** Which locks still work. On a Cluster, the health check reads from a master that is not in trouble. */
  readonly left: 'none' | 'those of other masters' | 'all';
}

const SETUPS: Record<string, Setup> = {
  'one server': { topology: 'single', struck: 1, left: 'none' },
  'the master of Sentinels': { topology: 'sentinel', struck: 1, left: 'none' },
  'one master of a Cluster': { topology: 'cluster', struck: 1, left: 'those of other masters' },
  'a majority of a quorum': { topology: 'quorum', struck: 2, left: 'none' },
  'one server of a quorum': { topology: 'quorum', struck: 1, left: 'all' },
};

/** So long that no Redis replica is promoted during a test. */
const DOWN_AFTER_MS = 600_000;

const CALLERS = 50;

let browser: Browser;
beforeAll(async () => {
  browser = await openBrowser();
});
afterAll(() => browser.close());

/** Picks a lock key, and returns its servers. On a Cluster, it avoids the master that the health check reads from. */
async function chooseKey(topology: Topology): Promise<{ key: string; servers: RedisServer[] }> {
  const [ofHealthCheck] = await topology.ownersOf('lock:nestjs-redis-lock:health');
  const hasOneOwner = (await topology.masters()).length === 1;

  for (let number = 0; ; number += 1) {
    const servers = await topology.ownersOf(`lock:order:${number}`);
    if (hasOneOwner || servers.length > 1 || servers[0] !== ofHealthCheck) return { key: `order:${number}`, servers };
  }
}

function checkOf(
  name: TopologyName,
  { connection, nodes }: Topology,
): () => Promise<{ code: unknown; said: string[] }> {
  const sentinel = connection as Partial<Record<'name' | 'password' | 'sentinelPassword', string>> & {
    sentinels?: { port: number }[];
  };
  const flags = {
    single: [],
    sentinel: ['--sentinel', sentinel.name ?? ''],
    cluster: ['--cluster'],
    quorum: ['--quorum'],
  };
  const login = sentinel.password === undefined ? '' : `:${sentinel.password}@`;
  const env = {
    REDIS_URL: (sentinel.sentinels ?? nodes).map(({ port }) => `redis://${login}127.0.0.1:${port}`).join(' '),
    REDIS_SENTINEL_PASSWORD: sentinel.sentinelPassword,
  };

  return async () => {
    const { code, findings } = await runJson(['check', ...flags[name]], env);
    const said = (findings as { message: string; remedy: string | null }[]).map(
      (each) => `${each.message} ${each.remedy}`,
    );
    return { code, said };
  };
}

async function startApp({ connection }: Topology) {
  const { app, url, locks, log } = await startHttpApp({
    imports: [RedisLockDashboardModule.forRoot({ guards: [{ canActivate: () => true }] })],
    providers: [RedisLockHealthIndicator],
    lock: { connection, keyPrefix: 'lock:', commandTimeout: 1_000 },
  });
  const page = await browser.newPage();
  page.setDefaultTimeout(HANG_TIMEOUT_MS);
  cleanUp(() => page.close());

  return {
    locks,
    log,
    health: async () =>
      (await app.get(RedisLockHealthIndicator).check('locks', { slow: HANG_TIMEOUT_MS })).locks.status,
    firstLine: async () => {
      await page.goto(`${url}/locks`);
      const line = page.locator('#state:not([data-tone=loading])');
      const text = await line.locator('> :first-child').textContent();
      const tone = await line.getAttribute('data-tone');
      // An open page would keep the app busy.
      await page.goto('about:blank');
      return { tone, text: text ?? '' };
    },
  };
}

describe.each(Object.entries(SETUPS))('%s', (_, { topology: name, struck, left }) => {
  let topology: Topology;
  beforeAll(async () => {
    topology = await STARTS[name](DOWN_AFTER_MS);
  });

  // A master of a Cluster only becomes a replica by a failover, after which locks work on its successor.
  const troubles = Object.entries<Trouble>(TROUBLES).filter(
    ([, trouble]) => stopsLocks(trouble) && (name !== 'cluster' || trouble !== TROUBLES['a read-only server']),
  );

  it.each(troubles)('with %s', async (_, { begin, cause, remedy, allowsReads }) => {
    const { key, servers } = await chooseKey(topology);
    const { locks, log, health, firstLine } = await startApp(topology);
    const check = checkOf(name, topology);
    const warnings = (): string[] => log.at('warn', 'error');
    const ends = (): string[] => log.at('log').filter((line) => /grants locks again|is back/u.test(line));
    const namesBoth = (text: string): boolean => cause.test(text) && remedy.test(text);

    // While all is well, there is no alarm.
    await locks.withLock(key, () => undefined);
    expect([await health(), (await firstLine()).tone, warnings()]).toEqual(['up', 'well', []]);

    const repairs = await Promise.all(servers.slice(0, struck).map((server) => begin(server)));
    const repair = () => Promise.all(repairs.splice(0).map((each) => each()));
    cleanUp(repair);

    const calls = Array.from({ length: CALLERS }, () => locks.withLock(key, { backendWait: 500 }, () => 'locked'));
    const outcomes = await Promise.all(calls.map((call) => call.catch((error: { code: string }) => error.code)));
    expect(new Set(outcomes)).toEqual(new Set([left === 'all' ? 'locked' : 'LOCK_BACKEND']));

    // The log has one line for each server.
    await eventually(() => warnings().filter(namesBoth).length === struck);
    if (name === 'quorum') expect(/No lock can/u.test(warnings().join())).toBe(left === 'none');

    const expected = { all: 'up', 'those of other masters': 'degraded', none: allowsReads ? 'degraded' : 'down' };
    expect(await health()).toBe(expected[left]);

    if (left !== 'all') {
      const problem = allowsReads ? cause : /cannot read/u;
      await eventually(async () => problem.test((await firstLine()).text));
      expect((await firstLine()).tone).toBe('trouble');
    }

    const checked = await check();
    expect(checked.said.filter(namesBoth)).not.toEqual([]);
    if (left !== 'all') expect(checked.code).toBe(1);

    // From here on, the app gets no lock call and no health check until it has logged the recovery.
    expect(ends()).toEqual([]);
    await repair();
    await eventually(() => ends().length === struck);
    expect(warnings().filter((line) => !line.includes('SUBSCRIBE'))).toHaveLength(struck);

    expect(await health()).toBe('up');
    // The dashboard may still mention the incident, because it was in the last ten minutes.
    await eventually(async () => /Nothing is wrong| at /u.test((await firstLine()).text));
    expect((await check()).code).toBe(0);
  });
});
