// Runs real processes under real faults, then checks every critical section. See `npm run test:torture -- --help`.
import { setTimeout as sleep } from 'node:timers/promises';
import { check } from '../harness/checker/check.ts';
import { measureFailOvers } from '../harness/checker/fail-overs.ts';
import { findLongestFree, findLongestWait } from '../harness/checker/free-time.ts';
import { now } from '../harness/clock.mjs';
import { measureCost } from './cost.mjs';
import { Crew } from './crew.mjs';
import { Faults } from './faults/index.mjs';
import { History } from '../harness/checker/history.ts';
import { allKeys } from './keys.mjs';
import { findLeftovers } from './leftovers.mjs';
import { readTortureOptions } from './options.mjs';
import { watchPlaces } from './place-watch.mjs';
import { prepare } from './prepare.mjs';
import { Register } from '../harness/checker/tokens.ts';
import { explain } from './report/findings.mjs';
import { saveHistory } from './report/save-history.mjs';
import { toMarkdown } from './report/table.mjs';
import { judge, RUN_WITH_ALL_FAULTS_S } from './report/verdict.ts';
import { watchStalls } from './stalls.mjs';
import { startServers } from './topologies/index.mjs';

const PROGRESS_SECONDS = 10;

const options = readTortureOptions();
console.log(`seed ${options.seed}`);
const built = prepare(options);
const history = new History();
const register = new Register();
const keys = allKeys(options.keys, options.processes);
const isShared = options.permits !== undefined;
const { topology, permits, seed, processes, conditions } = options;
const server = await startServers(topology, { history, keys, processes, conditions });
const libraries = [built.library, built.otherLibrary];
const { workerOptions, proxy } = server;
const crew = new Crew({ workerOptions, proxy, libraries, options, history, register });
const faults = new Faults({ crew, server, history, keyCount: options.keys, processes });
// Workers and servers end with this process.
process.once('exit', built.remove);
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));

/** Waits until the run should end, and resolves with its length in seconds. */
async function untilTimeIsUp() {
  const start = now();
  for (let second = 1; ; second += 1) {
    await sleep(Math.max(0, start + second * 1_000 - now()));
    if (second % PROGRESS_SECONDS === 0) {
      console.error(
        `${String(second).padStart(4)} s  ${history.sections.size} locks, ${faults.total} faults, ${history.refusals.length} stale writes refused`,
      );
    }

    const awaitsFaults = options.seconds >= RUN_WITH_ALL_FAULTS_S && faults.isOpening;
    if (second >= options.seconds && !awaitsFaults) return second;
  }
}

async function play() {
  const commandsPerLock = await measureCost({ library: built.library, server });
  const stopLooking = watchPlaces({ keys, read: server.read, history });
  const stopWatchingStalls = watchStalls((from, to) => history.stall(from, to));
  crew.start();
  await crew.untilReady();
  faults.start(options.seed);
  const seconds = await untilTimeIsUp();
  await faults.stop();
  await server.topology.untilSettled();
  await crew.close();
  await stopLooking();
  stopWatchingStalls();
  return { left: await findLeftovers(server, crew, options, history), commandsPerLock, seconds };
}

/** The longest time that a lock was free, including pauses of the waiting process. It is reported, but not judged. */
function measureFree(waits) {
  return Math.round(findLongestFree(Object.assign({}, history, { pauses: new Map(), stalls: [] }), waits).ms) || 0;
}

function summarize(found, { longestFree, longestFreeForLongWaits, waits, failOvers, left, commandsPerLock }) {
  const countOf = (isCounted) => [...history.sections.values()].filter(isCounted).length;
  const foreign = countOf(({ worker }) => worker === 'outside');
  return {
    locks: history.sections.size - foreign,
    commandsPerLock,
    foreign,
    leaders: countOf(({ plan }) => plan?.way === 'lead'),
    handedOff: history.handOffs.size,
    continued: countOf(({ isContinued }) => isContinued),
    secondsBelieved: Math.round(found.belief.believed / 1_000),
    secondsExcused: Number(((found.belief.believed - found.belief.checked) / 1_000).toFixed(1)),
    started: crew.started,
    overlaps: found.overlaps.length,
    overlapsOfLosses: found.overlapsOfLosses,
    overlapsOfFailOvers: found.overlapsOfFailOvers,
    keptThroughLoss: found.keptThroughLoss,
    tokenDisorder: found.tokenDisorder.length,
    goneEarly: found.goneEarly.length,
    refusedWhileHeld: found.refusedWhileHeld.length,
    wronglyContinued: found.wronglyContinued.length,
    staleRefused: history.refusals.length,
    orphans: left.orphans.length,
    queues: left.queues.length,
    queuesAtFirst: left.queuesAtFirst,
    endless: left.endless.length,
    longestBeyond: Math.round(waits.beyond.ms),
    longestTry: Math.round(waits.tries.ms),
    longestFree: Math.round(longestFree.ms),
    // A short run may never see a leader key free. That gives `NaN`, which would fail the run, so it counts as 0.
    longestFreeForLongWaits: Math.round(longestFreeForLongWaits.ms) || 0,
    freeAsMeasured: measureFree('short waits'),
    freeAsMeasuredForLongWaits: measureFree('long waits'),
    failOvers: failOvers.length,
    longestWithout: Math.round(Math.max(0, ...failOvers.map(({ every }) => every))),
    troubles: history.troubles.length,
    ...(isShared && { notifiedLate: found.notifiedLate.length, lastPlaces: found.lastPlaces }),
  };
}

// Also runs after a crash. A seed does not repeat the timing, so the saved history may be the only evidence.
process.once('exit', (code) => {
  if (code !== 0) console.error(`The history is in ${saveHistory(history, options)}`);
});

const { left, commandsPerLock, seconds } = await play();
const found = check(history);
const longestFree = findLongestFree(history, 'short waits');
const longestFreeForLongWaits = findLongestFree(history, 'long waits');
const waits = { beyond: findLongestWait(history, false), tries: findLongestWait(history, true) };
const failOvers = measureFailOvers(history);
const figures = summarize(found, { longestFree, longestFreeForLongWaits, waits, failOvers, left, commandsPerLock });
const outcomes = Object.fromEntries(Object.entries(history.counts).sort(([, one], [, other]) => other - one));
const results = {
  topology,
  permits,
  seed,
  seconds,
  processes,
  keys: options.keys,
  figures,
  failOvers: failOvers.map(({ kind, ...times }) => ({
    kind,
    ...Object.fromEntries(Object.entries(times).map(([name, ms]) => [name, Math.round(ms)])),
  })),
  faults: faults.injected,
  outcomes,
  wrong: judge(figures, { ...options, missing: faults.missing }),
};
console.log(toMarkdown(results));
// `notifiedLate` is not judged if no callers share their locks.
const judged = isShared ? found : { ...found, notifiedLate: [] };
for (const text of explain(judged, { longestFree, longestFreeForLongWaits, waits, left }, history)) console.error(text);
if (results.wrong.length > 0) {
  console.error(`\nWRONG, with seed ${seed}:\n${results.wrong.map((text) => `  ${text}`).join('\n')}`);
  process.exitCode = 1;
}
// The open Redis clients would keep this process alive.
process.exit();
