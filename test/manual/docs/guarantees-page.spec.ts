import { describe, expect, it } from '@jest/globals';
import { GUARANTEES } from './guarantee-proofs.js';
import { readExample } from './readme-code.js';

/** The paragraphs, list items and table rows of a page, as plain text. Leaves out headings and diagrams. */
function linesOf(page: string): string[] {
  return page
    .replaceAll(/^```.*?^```$/gmsu, '')
    .replaceAll(/^\|.*\n\|[-:|]+$/gmu, '')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line) => line.replaceAll(/\[([^\]]*)\]\([^)]*\)/gu, '$1'))
    .map((line) => line.replaceAll(/^[*|] |\*\*|`/gu, ''));
}

/** The titles of the tests in a file, also those in the rows of an `it.each()` whose title is `%s`. */
function titlesOf(file: string): string[] {
  const source = readExample(`test/${file}`);
  const titles = /(?:\bit\(|[\])]\)?\(|^\s*\[)\s*(?<quote>['"`])(?<title>.*?)\k<quote>,/gmu;
  return [...source.matchAll(titles)].map(({ groups }) => groups?.title ?? '');
}

describe('docs/guarantees.md', () => {
  // The last section promises nothing. chaos/simulation/jobs/invariants/limits.ts ties its sentences to the model.
  const [promises = ''] = readExample('docs/guarantees.md').split('\n## Limits of jobs\n');
  const lines = linesOf(promises);

  it('has one entry in guarantee-proofs.ts for each line', () => {
    const entriesOf = (text: string): number => GUARANTEES.filter(({ line }) => text.startsWith(line)).length;
    expect(lines.filter((text) => entriesOf(text) !== 1)).toEqual([]);
  });

  it('has one line for each entry', () => {
    const linesFor = (line: string): number => lines.filter((text) => text.startsWith(line)).length;
    expect(GUARANTEES.map(({ line }) => line).filter((line) => linesFor(line) !== 1)).toEqual([]);
  });

  it('is proven by tests that exist', () => {
    const proofs = GUARANTEES.flatMap((guarantee) => guarantee.proofs);
    expect(proofs.filter(([file, part]) => !titlesOf(file).some((title) => title.includes(part)))).toEqual([]);
  });
});
