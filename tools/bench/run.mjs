// Compares the speed of the built package with that of other lock libraries. `npm run bench -- --help` lists the options.
import { cpus } from 'node:os';
import { now } from '../../test/chaos/harness/clock.mjs';
import { readOptions } from '../../test/support/options.mjs';
import { CONTESTANTS, LIBRARIES } from './contestants/index.mjs';
import { installClones, prepare, startServer } from './prepare.mjs';
import { publish } from './publish.mjs';
import { roundTripMs } from './round-trip.mjs';
import { FIGURES, SCENES } from './scenes.mjs';
import { median, playInTurns, spreadOf } from './statistics.mjs';
import { describeSpread, toMarkdown } from './table.mjs';
import { Worker } from './worker-process.mjs';

const options = readOptions({
  scene: { takes: 'a,b', names: Object.keys(SCENES) },
  rounds: { takes: 'NUMBER', default: 6, help: 'how often each library plays a scene; the table shows medians' },
  before: {
    takes: 'FOLDER',
    multiple: true,
    help: 'also compares with a built clone of this package; can be repeated',
  },
  'no-build': { help: 'uses the package as it was built last' },
});
const { rounds, before } = options;

prepare({ build: !options['no-build'], needsRivals: true });
const clones = installClones(before);

/**
 * Until V8 has optimized a library's code, a lock takes up to three times as much CPU time. This package gets slower once
 * more, for a few seconds, when it first checks its Redis address, 20 to 25 s after its start. The warm-up outlasts both.
 */
const WARM_UP_MS = 35_000;

const server = await startServer();
const proxy = new Worker('distance.mjs');
await proxy.ready;
const farUrl = await proxy.ask('listen', { port: server.port });
let serial = 0;

/** Who plays a scene, by the column that they compete for. An entry is a contestant and its polling interval. */
function entriesOf({ tunedPoll, isOursOnly }) {
  const hasWaiters = tunedPoll !== undefined;
  const rivals = {
    atDefaults: LIBRARIES.map((name) => `${name} ${CONTESTANTS[name].poll}`),
    tuned: hasWaiters ? LIBRARIES.map((name) => `${name} ${tunedPoll}`) : ['by-hand 0'],
  };
  const ofClones = Object.fromEntries(clones.map(({ name }) => [name, [`${name} 0`]]));
  return { ours: ['ours 0'], ...(!isOursOnly && rivals), ...ofClones };
}

const useOwnKeys = (worker, key) => worker.ask('useOwnKeys', { key, callers: 50, ms: 500 });

/** The crews take turns, so none of them has been idle for long when the first round begins. */
async function warmUp(crews, exercise = useOwnKeys) {
  const takeTurn = (worker) => exercise(worker, `bench:${(serial += 1)}`);
  const endAt = now() + WARM_UP_MS;
  while (now() < endAt) for (const crew of crews.values()) await Promise.all(crew.map(takeTurn));
}

/** Resolves with the figures of all rounds, for each entry. */
async function play(scene, entries) {
  const started = [];
  const startWorker = async (contestant) => {
    const worker = new Worker('worker.mjs', [contestant, scene.isNear ? server.url : farUrl]);
    started.push(worker);
    await worker.ready;
    return worker;
  };

  try {
    const crews = new Map();
    for (const contestant of new Set(entries.map((entry) => entry.split(' ')[0]))) {
      crews.set(contestant, await Promise.all(Array.from({ length: scene.processes }, () => startWorker(contestant))));
    }
    await warmUp(crews, scene.warmUp);

    return await playInTurns(entries, rounds, (entry) => {
      const [contestant, poll] = entry.split(' ');
      const round = { key: `bench:${(serial += 1)}`, poll: Number(poll), workers: crews.get(contestant), server };
      return scene.play({ ...round, startWorker: () => startWorker(contestant) }).catch((cause) => {
        throw new Error(`${scene.title}, ${entry}: ${cause.message}`, { cause });
      });
    });
  } finally {
    for (const worker of started) worker.kill();
  }
}

/** Resolves with the figures of each column. Each figure is that of the entry that does best on it. */
async function compare(scene) {
  const columns = entriesOf(scene);
  const played = await play(scene, [...new Set(Object.values(columns).flat())]);
  const [ours] = columns.ours;
  const figures = Object.keys(played[ours][0]);
  const valuesOf = (entry, figure) => played[entry].map((round) => round[figure]);

  const describeBest = (entries, figure) => {
    const scoreOf = (entry) => median(valuesOf(entry, figure)) * (FIGURES[figure].isMoreBetter ? 1 : -1);
    const [best] = entries.toSorted((one, other) => scoreOf(other) - scoreOf(one));
    const values = valuesOf(best, figure);
    // Compares round by round, because a busy machine slows down everybody in a round.
    const ratios = valuesOf(ours, figure).map((value, round) => value / values[round]);
    return { contestant: best.split(' ')[0], ...spreadOf(values), ratio: spreadOf(ratios) };
  };
  const describeColumn = (entries) => ({
    figures: Object.fromEntries(figures.map((figure) => [figure, describeBest(entries, figure)])),
  });
  return Object.fromEntries(Object.entries(columns).map(([column, entries]) => [column, describeColumn(entries)]));
}

const machine = { redis: server.version, node: process.versions.node, cores: cpus().length };
const about = { ...machine, rounds, roundTripMs: await roundTripMs(farUrl) };

const scenes = {};
for (const name of options.scene ?? Object.keys(SCENES)) {
  console.error(SCENES[name].title);
  const columns = await compare(SCENES[name]);
  const { ours, atDefaults, tuned } = columns;
  scenes[name] = { ours, atDefaults, tuned };

  for (const clone of clones)
    for (const [figure, { ratio }] of Object.entries(columns[clone.name].figures)) {
      console.error(`  ${FIGURES[figure].title}: ${describeSpread(ratio)} times as much as ${clone.folder}`);
    }
}
proxy.kill();

publish({
  file: new URL('results.json', import.meta.url),
  results: { about, scenes },
  toMarkdown,
  isComplete: options.scene === undefined,
});
