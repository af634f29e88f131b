import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { renderApiPage } from './api-page.js';
import { OPTION_PAGES } from './api-sections.js';
import { ExportReader, ROOT } from './exports.js';
import { fillInOptions } from './options.js';

export const readPage = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

/** Returns the text of each page that is generated from the docstrings, in whole or in part, by its path. */
export function renderPages(): Map<string, string> {
  const reader = new ExportReader();
  const withOptions = new Set(Object.values(OPTION_PAGES).map((target) => `docs/${target.split('#')[0]}`));

  return new Map([
    ['docs/api.md', renderApiPage(reader)],
    ...[...withOptions].map((path) => [path, fillInOptions(readPage(path), reader)] as const),
  ]);
}
