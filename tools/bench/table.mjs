import { digits, table } from '../../test/support/markdown.mjs';
import { CONTESTANTS } from './contestants/index.mjs';
import { SCENES } from './scenes.mjs';

const factor = (value) => value.toLocaleString('en-US', { minimumSignificantDigits: 2, maximumSignificantDigits: 2 });

/** `ratio`: how many times as fast our package is. It only counts if the rounds agree on who is faster. */
function comparison({ median, low, high }) {
  if (low <= 1 && high >= 1) return `no difference seen (${factor(low)} to ${factor(high)} × as fast)`;
  return median < 1 ? `takes ${factor(1 / median)} × as long` : `is ${factor(median)} × as fast`;
}

/** The table for docs/benchmarks.md. */
export function toMarkdown({ about: { redis, node, cores, rounds }, scenes }) {
  const rows = Object.entries(scenes).map(([name, { best, ratio, commands }]) => [
    SCENES[name].title,
    CONTESTANTS[best],
    comparison(ratio),
    commands.map(digits).join(' / '),
    SCENES[name].because,
  ]);
  const headings = ['Scenario', 'Compared with', 'nestjs-redis-lock', 'Commands per lock, ours / theirs', 'Why'];
  return `${table('lllrl', headings, rows)}

Redis ${redis}, Node ${node}, ${cores} cores, medians of ${rounds} rounds in which the libraries take turns.`;
}
