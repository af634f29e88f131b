// The README's index defines the reading order, so a new page needs no entry here.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

interface SidebarGroup {
  readonly text: string;
  readonly collapsed?: boolean;
  readonly items: readonly { readonly text: string; readonly link: string }[];
}

/** Returns a group for each row of the index. The recipes follow the guides, in the order of docs/which-lock.md. */
export function readSidebar(root: string): SidebarGroup[] {
  const read = (page: string): string => readFileSync(join(root, page), 'utf8');
  const titleOf = (page: string): string => /^# (.+)/mu.exec(read(page))?.[1] ?? page;
  const groupOf = (text: string, pages: readonly string[]): SidebarGroup => ({
    text,
    items: pages.map((page) => ({ text: titleOf(page), link: `/${page}` })),
  });

  const recipes = pagesNamedIn(read('docs/which-lock.md'))
    .filter((page) => page.startsWith('recipes/'))
    .map((page) => `docs/${page}`);

  const [, index = ''] = read('README.md').split(/^## The manual$/mu);
  const groups = [...index.matchAll(/^\| (.+?) \| (\[.+) \|$/gmu)].flatMap(([, part = '', links = '']) => [
    groupOf(part, pagesNamedIn(links)),
    ...(part === 'Guides' ? [{ ...groupOf('Recipes', recipes), collapsed: true }] : []),
  ]);
  return [...groups, groupOf('For contributors', ['docs/design.md'])];
}

function pagesNamedIn(markdown: string): string[] {
  return [...new Set(markdown.match(/(?<=\]\()[\w/-]+\.md/gu))];
}
