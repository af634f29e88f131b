// Compares the speed of the built package with that of other lock libraries. `npm run bench -- --help` lists the options.
import { cpus } from 'node:os';
import { now } from '../../test/chaos/harness/clock.mjs';
import { readOptions } from '../../test/support/options.mjs';
import { prepare, startPostgres, startServer } from './prepare.mjs';
import { publish } from './publish.mjs';
import { SCENES } from './scenes.mjs';
import { median, playInTurns, spreadOf } from './statistics.mjs';
import { toMarkdown } from './table.mjs';
import { Worker } from './worker-process.mjs';

const options = readOptions({
  scene: { takes: 'a,b', names: Object.keys(SCENES) },
  rounds: { takes: 'NUMBER', default: 5, help: 'how often each library plays a scene; the table shows medians' },
  'no-build': { help: 'uses the package as it was built last' },
});
const { rounds } = options;

/** How long it takes until all processes know when to start. */
const BARRIER_MS = 50;

prepare({ build: !options['no-build'], needsRivals: true });
const server = await startServer();
process.env.POSTGRES_URL = await startPostgres();
let serial = 0;

/** Plays one round. Resolves with how fast the callers got their locks, and what a lock cost. */
async function play({ callers, ms, handsOver }, workers, poll) {
  const startAt = now() + BARRIER_MS;
  const endAt = startAt + ms;
  const terms = { key: `bench:${(serial += 1)}`, callers, poll, startAt, endAt, handsOver };
  const parts = await Promise.all(workers.map((worker) => worker.ask('compete', terms)));
  const holds = parts.flatMap((part) => part.holds).sort(([a], [b]) => a - b);
  if (holds.length === 0) throw new Error(`nobody got the lock: ${parts[0].failure}`);
  const gaps = holds.slice(1).map(([from], index) => from - holds[index][1]);
  if (gaps.some((gap) => gap < 0)) throw new Error('two callers had the lock at once');
  return {
    speed: handsOver ? 1 / median(gaps) : holds.filter(([from]) => from < endAt).length,
    commands: parts.reduce((sum, { commands }) => sum + commands, 0) / holds.length,
  };
}

/** Compares our package with the fastest of the others. */
async function compare(scene) {
  const { against, polls, processes } = scene;
  const crews = new Map();
  for (const contestant of ['ours', ...against])
    crews.set(
      contestant,
      Array.from({ length: processes }, () => new Worker('worker.mjs', contestant, server.url)),
    );
  try {
    await Promise.all([...crews.values()].flat().map(({ ready }) => ready));
    const names = ['ours', ...against.flatMap((contestant) => polls.map((poll) => `${contestant} ${poll}`))];
    const played = await playInTurns(names, rounds, (name) => {
      const [contestant, poll] = name.split(' ');
      return play(scene, crews.get(contestant), Number(poll)).catch((cause) => {
        throw new Error(`${scene.title}, ${name}: ${cause.message}`, { cause });
      });
    });
    const typical = (name, figure) => median(played[name].map((round) => round[figure]));
    const [best] = names.slice(1).sort((a, b) => typical(b, 'speed') - typical(a, 'speed'));
    return {
      best: best.split(' ')[0],
      // Compares round by round, because a busy machine slows down everybody in a round.
      ratio: spreadOf(played.ours.map(({ speed }, round) => speed / played[best][round].speed)),
      commands: [typical('ours', 'commands'), typical(best, 'commands')],
    };
  } finally {
    for (const worker of [...crews.values()].flat()) worker.kill();
  }
}

const scenes = {};
for (const name of options.scene ?? Object.keys(SCENES)) {
  console.error(SCENES[name].title);
  scenes[name] = await compare(SCENES[name]);
}
const about = { redis: server.version, node: process.versions.node, cores: cpus().length, rounds };
publish({
  file: new URL('results.json', import.meta.url),
  results: { about, scenes },
  toMarkdown,
  isComplete: options.scene === undefined,
});
