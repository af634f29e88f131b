import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { API_PAGE, renderApiPage } from './api-page.js';

const page = readFileSync(API_PAGE, 'utf8');

describe('docs/api.md', () => {
  it('says what the source says. After a change of an export or its docstring: npm run surface', () => {
    expect(page).toBe(renderApiPage());
  });

  it('covers each entry point of the package', () => {
    const manifest = readFileSync(new URL('../../../package.json', import.meta.url), 'utf8');
    const paths = Object.keys((JSON.parse(manifest) as { readonly exports: object }).exports);
    const entryPoints = paths.filter((path) => path !== './package.json').map((path) => path.slice(1));

    expect(entryPoints.filter((path) => !page.includes(`from \`nestjs-redis-lock${path}\``))).toEqual([]);
  });
});
