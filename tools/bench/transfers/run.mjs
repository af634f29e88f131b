// Compares this package with PostgreSQL's own locks, inside transactions. `npm run bench:transfers -- --help` lists the options.
import { cpus } from 'node:os';
import { readOptions } from '../../../test/support/options.mjs';
import { installedVersion, prepare, startServer } from '../prepare.mjs';
import { publish } from '../publish.mjs';
import { playInTurns, spreadOf } from '../statistics.mjs';
import { Worker } from '../worker-process.mjs';
import { openAccounts, readTotal, TOTAL } from './accounts.mjs';
import { startDatabase } from './postgres.mjs';
import { CONTESTANTS, REPLICAS, SCENES } from './scenes.mjs';
import { toMarkdown } from './table.mjs';

const POOL_SIZES = [...new Set(SCENES.map(({ poolSize }) => poolSize))];

const options = readOptions({
  pools: { takes: 'LIST', names: POOL_SIZES.map(String), default: POOL_SIZES.join() },
  orders: { takes: 'LIST', names: ['random', 'fixed'], default: 'random,fixed' },
  rounds: { takes: 'NUMBER', help: 'how many rounds each scene has, instead of its own number' },
  seconds: { takes: 'NUMBER', help: "how long each turn lasts, instead of the scene's own time" },
  seed: { takes: 'NUMBER', default: 1, help: 'decides the accounts and amounts' },
  'no-build': { help: 'uses the package as it was built last' },
});
const chosen = SCENES.filter(
  ({ poolSize, isSorted }) =>
    options.pools.includes(String(poolSize)) && options.orders.includes(isSorted ? 'fixed' : 'random'),
).map((scene) => ({ ...scene, rounds: options.rounds ?? scene.rounds, seconds: options.seconds ?? scene.seconds }));

const NAMES = Object.keys(CONTESTANTS);
/** Any other outcome of a transfer fails the run. */
const OUTCOMES = ['commit', 'deadlock', 'timeout'];
/** The first round of each scene does not count. It has the keys in a fixed order, because deadlocks leave the code cold. */
const WARM_UP = { isSorted: true, seconds: 3 };

prepare({ build: !options['no-build'], needsRivals: false });
const redis = await startServer();
// The backends of one scene may still be exiting when the next one connects.
const postgres = await startDatabase(2 * NAMES.length * REPLICAS * Math.max(...POOL_SIZES));
const failures = [];

/** Resolves with the transfers a second of all replicas, by outcome. */
async function playTurn(name, replicas, { round, seconds, isSorted }) {
  await openAccounts(postgres.url);
  const seedOf = (index) => (options.seed * 1_000 + round) * REPLICAS + index;
  const counts = await Promise.all(
    replicas.map((replica, index) => replica.ask('play', { seed: seedOf(index), seconds, isSorted })),
  );

  const total = await readTotal(postgres.url);
  if (total !== TOTAL) failures.push(`${name} changed the total by ${total - TOTAL}`);
  for (const outcome of new Set(counts.flatMap(Object.keys)))
    if (!OUTCOMES.includes(outcome)) failures.push(`a transfer of ${name} failed with ${outcome}`);

  const countOf = (outcome) => counts.reduce((sum, count) => sum + (count[outcome] ?? 0), 0);
  console.error(`  round ${round}, ${name}: ${OUTCOMES.map((each) => `${countOf(each)} × ${each}`).join(', ')}`);
  return Object.fromEntries(OUTCOMES.map((outcome) => [outcome, countOf(outcome) / seconds]));
}

/** Resolves with the rates of each round, by contestant. Within a round, all contestants get the same transfers. */
async function playRounds(scene) {
  const start = (name) => new Worker('transfers/replica.mjs', [name, postgres.url, redis.url, scene.poolSize]);
  const replicas = new Map(NAMES.map((name) => [name, Array.from({ length: REPLICAS }, () => start(name))]));
  const workers = [...replicas.values()].flat();
  try {
    await Promise.all(workers.map(({ ready }) => ready));
    let turns = 0;
    return await playInTurns(NAMES, scene.rounds, (name) => {
      const round = Math.floor(turns++ / NAMES.length);
      return playTurn(name, replicas.get(name), { ...(round === 0 ? WARM_UP : scene), round });
    });
  } finally {
    for (const worker of workers) worker.kill();
  }
}

function summarize(played) {
  const spreadsOf = (rounds) =>
    Object.fromEntries(OUTCOMES.map((outcome) => [outcome, spreadOf(rounds.map((rates) => rates[outcome]))]));
  return {
    rates: Object.fromEntries(NAMES.map((name) => [name, spreadsOf(played[name])])),
    ratio: spreadOf(played.ours.map(({ commit }, round) => commit / played.advisory[round].commit)),
  };
}

const scenes = [];
try {
  for (const scene of chosen) {
    console.error(`${scene.isSorted ? 'Fixed' : 'Random'} order, pools of ${scene.poolSize}`);
    scenes.push({ ...scene, ...summarize(await playRounds(scene)) });
  }
} finally {
  await postgres.stop();
  await redis.stop();
}

const about = {
  node: process.versions.node,
  nest: installedVersion('@nestjs/core'),
  redis: redis.version,
  postgres: postgres.version,
  cores: cpus().length,
  seed: options.seed,
};
publish({
  file: new URL('results.json', import.meta.url),
  results: { about, scenes },
  toMarkdown,
  isComplete: chosen.length === SCENES.length && options.rounds === undefined && options.seconds === undefined,
  failures,
});
