// The site is made from the Markdown files where they are, so they need no syntax that a git host would not render.
import { fileURLToPath } from 'node:url';
import { tasklist } from '@mdit/plugin-tasklist';
import { slug } from 'github-slugger';
import { defineConfig } from 'vitepress';
import { miniSearch } from './search.js';
import { readSidebar } from './sidebar.js';

const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url));
const ROOT = pathOf('../../..');

/**
 * What the theme imports, and what VitePress 1.6 prebundles. Without an alias, Vite would look for them in the
 * repository's root.
 */
const PACKAGES = ['mermaid', 'stemmer', 'vue', '@vue/devtools-api', '@vueuse', 'mark.js', 'minisearch'];

export default defineConfig({
  title: 'nestjs-redis-lock',
  description: 'Distributed locks on Redis for NestJS',
  head: [['link', { rel: 'icon', href: 'data:,' }]],

  srcDir: ROOT,
  srcExclude: ['!(docs)/**/*.md', '!(README|CHANGELOG).md'],
  rewrites: { 'README.md': 'index.md' },
  outDir: `${ROOT}.cache/docs-site/dist`,
  cacheDir: pathOf('../node_modules/.vite'),

  markdown: {
    anchor: { slugify: slug },
    // Otherwise a key template such as {0} at the end of a line would become an HTML attribute.
    attrs: { disable: true },
    config: (markdown) =>
      markdown.use(tasklist, { disabled: false }).use(linkReadmeToHome).use(drawDiagrams).use(shortenOutline),
  },

  themeConfig: {
    sidebar: readSidebar(ROOT),
    outline: [2, 4],
    search: { provider: 'local', options: { miniSearch } },
  },

  vite: {
    // Has symbolic links to the files that pages offer for download, at the same paths.
    publicDir: pathOf('../public'),
    resolve: {
      alias: PACKAGES.map((name) => ({ find: name, replacement: pathOf(`../node_modules/${name}`) })),
    },
    optimizeDeps: { include: ['mermaid', 'stemmer'], entries: [] },
    server: { watch: { ignored: [`${ROOT}.cache/**`, `${ROOT}dist/**`] } },
  },
});

/** `rewrites` moves a page, but not the links to it. */
function linkReadmeToHome(markdown) {
  const { normalizeLink } = markdown;
  markdown.normalizeLink = (url) => normalizeLink(url.replace(/^((?:\.\.\/)*)README\.md/u, '$1index.md'));
}

function drawDiagrams({ renderer: { rules }, utils }) {
  const { fence } = rules;
  rules.fence = (tokens, index, ...rest) => {
    const { info, content } = tokens[index];
    return info === 'mermaid'
      ? `<MermaidDiagram source="${utils.escapeHtml(content)}" />`
      : fence(tokens, index, ...rest);
  };
}

/**
 * The outline is too narrow for `RedisLockService.forceRelease()`, and already lists each member below its type. So the
 * type in a member's heading gets the class that VitePress leaves out of the outline.
 */
function shortenOutline({ core }) {
  core.ruler.push('shorten-outline', ({ tokens, Token }) => {
    const headings = tokens.filter((token, index) => token.type === 'inline' && tokens[index - 1].tag === 'h4');
    for (const { children } of headings) {
      const [, type, member] = /^(\w+\.)(.+)/u.exec(children[0].content) ?? [];
      if (type === undefined) continue;

      children[0].content = member;
      children.unshift(
        Object.assign(new Token('html_inline', '', 0), { content: `<span class="ignore-header">${type}</span>` }),
      );
    }
  });
}
