import { beforeAll, describe, expect, it } from '@jest/globals';
import {
  startIndependentServers,
  type IndependentServers,
} from '../../../chaos/harness/servers/independent-servers.js';
import { eventually } from '../../../support/eventually.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import { rejection, watch } from '../../../support/watch.js';

/** The time for one wake-up and one attempt on an idle machine. */
const ROUND_TRIPS_MS = 100;
/** The longest delay after a lost wake-up. */
const FREE_MS = 2_000;
const TTL = 1_500;

/** `test/chaos/faults` shows that callers do not notice a fault of a single server. */
describe('three independent servers', () => {
  let topology: IndependentServers;
  let one: NestContext;
  let two: NestContext;

  beforeAll(async () => {
    topology = await startIndependentServers();
    const lock = { connection: topology.connection, keyPrefix: 'lock:', shutdownGrace: 0, commandTimeout: 1_000 };
    [one, two] = await Promise.all([startContext({ lock }), startContext({ lock })]);
    await Promise.all([one, two].map(({ locks }) => locks.withLock('warm-up', () => undefined)));
  });

  it('get a line in the log if one of them refuses locks, and another line when it grants them again', async () => {
    // All apps in a process share Nest's logger, so the lines of app `one` appear in the log of app `two`.
    const lines = (): string[] => two.log.at('warn', 'log').filter((line) => line.includes('Server 1 of 3'));
    const [first] = topology.nodes;
    for (const memory of [1, 0]) {
      await first?.command('CONFIG', 'SET', 'maxmemory', memory);
      await eventually(async () => {
        await one.locks.withLock('full', () => undefined);
        return lines().length === 2 - memory;
      });
    }
    expect(lines()).toEqual([
      expect.stringMatching(/refuses locks \(OOM/u),
      expect.stringMatching(/grants locks again/u),
    ]);
  });

  it('cause a clear error in time and notify the holder if two of them are frozen, and then recover', async () => {
    const held = await one.locks.acquire('held', { ttl: TTL });
    const gone = topology.nodes.slice(0, 2);
    for (const server of gone) server.freeze();
    const begin = performance.now();
    // `backendWait` is longer than `commandTimeout`, so that the error can say how many servers have failed.
    const waiter = rejection(two.locks.acquire('free', { backendWait: 2_000 }));
    await eventually(() => held.signal.aborted);
    expect(performance.now() - begin).toBeLessThan(TTL + ROUND_TRIPS_MS);
    expect(await waiter).toMatchObject({
      code: 'LOCK_BACKEND',
      message: expect.stringContaining('2 of 3 servers did not respond or refused, and 2 are needed'),
    });
    // The last try may begin right before `backendWait` is over, and has its own time limit.
    expect(performance.now() - begin).toBeLessThan(2_000 + 1_000 + ROUND_TRIPS_MS);
    const again = watch(two.locks.acquire('free', { wait: HANG_TIMEOUT_MS, backendWait: HANG_TIMEOUT_MS }));
    for (const server of gone) server.resume();
    const back = performance.now();
    await eventually(() => again.state === 'fulfilled', HANG_TIMEOUT_MS);
    expect(performance.now() - back).toBeLessThan(FREE_MS + 1_000 + ROUND_TRIPS_MS);
    await again.value?.release();
    for (const server of topology.nodes)
      await eventually(async () => (await server.command('EXISTS', 'lock:held', 'lock:free')) === 0, HANG_TIMEOUT_MS);
  });

  it('grant nothing while two of them may have forgotten a lock, and say for how long', async () => {
    for (const server of topology.nodes.slice(0, 2)) await server.command('FLUSHALL');
    const refusal = async (): Promise<string | undefined> => {
      const { message } = await rejection(two.locks.acquire('forgotten', { backendWait: 0 }));
      return /may have forgotten locks for another (\d+) ms/u.exec(message)?.[1];
    };
    // The apps first wait five seconds to see whether another process is about to set up new servers.
    const ms = Number(await eventually(refusal, HANG_TIMEOUT_MS));
    expect(ms).toBeGreaterThan(0);
    expect(ms).toBeLessThanOrEqual(30_000);
  });
});
