/** Compares the cost of a lock on one, three and five independent servers. */
import { commandCounts, resetCommandCounts } from '../../../test/support/command-stats.js';
import { digits, table } from '../../../test/support/markdown.mjs';
import { startContext, type NestContext } from '../../../test/support/nest-context.js';
import { readOptions } from '../../../test/support/options.mjs';
import { startRedis, type RedisServer } from '../../../test/support/redis-server.js';
import { median, playInTurns } from '../statistics.mjs';

const { rounds, locks: LOCKS } = readOptions({
  rounds: { takes: 'NUMBER', default: 5, help: 'rounds for each number of servers' },
  locks: { takes: 'NUMBER', default: 400, help: 'locks in each round' },
});

interface Setup {
  readonly servers: readonly RedisServer[];
  readonly apps: readonly NestContext[];
}

async function open(size: number): Promise<Setup> {
  const servers = await Promise.all(Array.from({ length: size }, () => startRedis()));
  const urls = servers.map(({ url }) => url);
  const lock = { connection: size === 1 ? (urls[0] as string) : urls, shutdownGrace: 0, keyPrefix: 'lock:' };
  return { servers, apps: [await startContext({ lock }), await startContext({ lock })] };
}

/** The µs that one of these apps needs for a lock, from when the last one was released, and its commands to all servers. */
async function measure({ servers }: Setup, apps: readonly NestContext[]): Promise<readonly [number, number]> {
  const times: number[] = [];
  let releasedAt = performance.now();
  const takeAll = async ({ locks }: NestContext): Promise<void> => {
    for (let turn = 0; turn < LOCKS / apps.length; turn += 1) {
      const lock = await locks.acquire('a', { wait: Infinity });
      times.push((performance.now() - releasedAt) * 1_000);
      // Meanwhile, the other app begins to wait.
      if (apps.length > 1) await new Promise((resolve) => setTimeout(resolve, 2));
      releasedAt = performance.now();
      await lock.release();
    }
  };
  await Promise.all(servers.map(({ url }) => resetCommandCounts(url)));
  await Promise.all(apps.map(takeAll));
  const counts = await Promise.all(servers.map(({ url }) => commandCounts(url)));
  return [median(times) ?? NaN, counts.reduce((sum, { evalsha = 0 }) => sum + evalsha, 0) / LOCKS];
}

const setups = new Map<string, Setup>();
for (const size of [1, 3, 5]) setups.set(`${size}`, await open(size));
const played = await playInTurns([...setups.keys()], rounds, async (size: string) => {
  const setup = setups.get(size) as Setup;
  return [...(await measure(setup, setup.apps.slice(0, 1))), ...(await measure(setup, setup.apps))];
});
const rows = Object.entries(played).map(([size, figures]) => [
  size,
  ...[0, 1, 2, 3].map((column) => digits(median(figures.map((round: readonly number[]) => round[column])))),
]);
const headings = ['servers', 'lock alone, µs', 'commands', 'hand-over between processes, µs', 'commands'];
console.log(table('rrrrr', headings, rows));
// Its apps would keep it alive.
process.exit();
