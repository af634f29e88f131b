// `node test/chaos/torture/report/topologies.mjs` prints the table for docs/how-it-is-tested.md from the saved results.
import { readFileSync } from 'node:fs';

const seconds = (ms) => (ms / 1_000).toLocaleString('en-US', { minimumFractionDigits: 1, maximumFractionDigits: 1 });
const number = (value) => value.toLocaleString('en-US', { maximumFractionDigits: 1 });

/** The cells that do not come from a run. */
const TOPOLOGIES = {
  single: { title: 'One server', cannot: 'grant locks while it is down, or keep leases that it did not persist' },
  sentinel: {
    title: 'Sentinel',
    cannot: 'keep a lock that the old master had not replicated: two holders are possible during a failover',
  },
  cluster: { title: 'Cluster', cannot: 'keep a lock that the lost master had not replicated' },
  quorum: {
    title: 'Quorum of three',
    cannot:
      'grant locks without a majority. A server that restarts empty grants no locks for the longest `ttl`, at least 30 s',
  },
};

/** The faults that the table names, if they struck in the run. */
const FAULT_TITLES = {
  frozen: 'frozen',
  'killed, and back with its data': 'restarted with its data',
  killed: 'restarted empty',
  'replaced as planned': 'planned failover',
  'slots that move': 'slots that move',
  'failover while a Sentinel is frozen': 'a frozen Sentinel',
  'failover while a worker is cut off from two Sentinels': 'Sentinels cut off',
  'CLIENT KILL': 'lost connections',
};

const faultsIn = (faults) => Object.entries(FAULT_TITLES).flatMap(([name, title]) => (faults[name] > 0 ? title : []));

/** By kind of failover, the shortest and the longest time from the fault until the first lock. */
function timesWithoutLocks(failOvers) {
  const kinds = [...new Set(failOvers.map(({ kind }) => kind))].sort();
  return kinds.map((kind) => {
    const times = failOvers.filter((one) => one.kind === kind).map(({ ms, first }) => ms + first);
    const [least, most] = [Math.min(...times), Math.max(...times)].map(seconds);
    return `master ${kind}: ${least === most ? least : `${least} to ${most}`} s`;
  });
}

/** Each column has the same quantity in all rows. */
const COLUMNS = {
  Setup: ({ topology }) => TOPOLOGIES[topology].title,
  'Faults of servers in the run': ({ faults }) => faultsIn(faults).join(', '),
  'Time until the first lock after a failover': ({ failOvers }) =>
    timesWithoutLocks(failOvers).join('; ') || 'no failovers',
  'Commands per lock': ({ figures }) => number(figures.commandsPerLock),
  'Locks taken': ({ figures }) => number(figures.locks),
  'Two holders after the test took the key away': ({ figures }) => number(figures.overlapsOfLosses),
  'Two holders in a failover': ({ figures }) => number(figures.overlapsOfFailOvers),
  'Two holders otherwise': ({ figures }) => number(figures.overlaps),
  'What it cannot do': ({ topology }) => TOPOLOGIES[topology].cannot,
};

/** The table for docs/how-it-is-tested.md. `runs`: the results of one run on each topology. */
export function topologiesTable(runs) {
  const head = Object.keys(COLUMNS);
  const rows = runs.map((run) => Object.values(COLUMNS).map((cellOf) => cellOf({ topology: 'single', ...run })));
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

export const RUNS = Object.keys(TOPOLOGIES).map((topology) =>
  topology === 'single' ? 'results.json' : `results.${topology}.json`,
);

if (process.argv[1] === import.meta.filename) {
  const read = (name) => JSON.parse(readFileSync(new URL(`../${name}`, import.meta.url), 'utf8'));
  console.log(topologiesTable(RUNS.map(read)));
}
