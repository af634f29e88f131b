import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { table } from './table.mjs';

const RESULTS = join(import.meta.dirname, 'results.json');
const PAGE = join(import.meta.dirname, '../../docs/how-it-is-tested.md');
/** The table of servers, and the paragraph below it. */
const FIGURES = /^\| Server \| Tests passed .*\n(?:\|.*\n)+\n.+/mu;

/** Replaces the stored results and their table in the docs, so that all rows are from one run. */
export function save(results) {
  writeFileSync(RESULTS, `${JSON.stringify(results, undefined, 2)}\n`);

  const page = readFileSync(PAGE, 'utf8');
  if (!FIGURES.test(page)) throw new Error(`${PAGE} has no table of servers with a paragraph below it.`);

  const caption = `Measured with \`${results.command}\` on ${results.machine}. The servers are conda-forge's builds.`;
  writeFileSync(
    PAGE,
    page.replace(FIGURES, () => `${table(results).trimEnd()}\n\n${caption}`),
  );
}
