import { readFileSync, writeFileSync } from 'node:fs';

const PAGE = new URL('../../docs/benchmarks.md', import.meta.url);

/**
 * Ends a benchmark whose table is in docs/benchmarks.md. Prints the table, and puts it into the page and the results into
 * `file`. If the run is not `complete` or has `failures`, both files stay as they are.
 */
export function publish({ file, results, toMarkdown, isComplete, failures = [] }) {
  const table = toMarkdown(results);
  console.log(table);
  for (const failure of failures) console.error(`FAILED: ${failure}`);
  if (failures.length > 0) process.exitCode = 1;
  if (failures.length > 0 || !isComplete) return console.error('The stored results stay as they are.');
  const before = toMarkdown(JSON.parse(readFileSync(file, 'utf8')));
  const page = readFileSync(PAGE, 'utf8');
  if (!page.includes(before)) throw new Error('docs/benchmarks.md does not have the table of the stored results.');
  writeFileSync(
    PAGE,
    page.replace(before, () => table),
  );
  writeFileSync(file, `${JSON.stringify(results, undefined, 2)}\n`);
}
