// The site is made from the Markdown files where they are, so they need no syntax that a git host would not render.
import { fileURLToPath } from 'node:url';
import { slug } from 'github-slugger';
import { defineConfig } from 'vitepress';
import { readSidebar } from './sidebar.js';

const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url));
const ROOT = pathOf('../../..');

/** Mermaid, and what VitePress 1.6 prebundles. Without an alias, Vite would look for them in the repository's root. */
const PACKAGES = ['mermaid', 'vue', '@vue/devtools-api', '@vueuse', 'mark.js', 'minisearch'];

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
    config: (markdown) => markdown.use(linkReadmeToHome).use(drawDiagrams),
  },

  themeConfig: {
    sidebar: readSidebar(ROOT),
    outline: [2, 3],
    search: { provider: 'local', options: { miniSearch: { searchOptions: { boostDocument: weightOf } } } },
  },

  vite: {
    // Has symbolic links to the files that pages offer for download, at the same paths.
    publicDir: pathOf('../public'),
    resolve: {
      alias: PACKAGES.map((name) => ({ find: name, replacement: pathOf(`../node_modules/${name}`) })),
    },
    optimizeDeps: { include: ['mermaid'], entries: [] },
    server: { watch: { ignored: [`${ROOT}.cache/**`, `${ROOT}dist/**`] } },
  },
});

/**
 * Ranks pages that explain a term above those that only mention it. VitePress sends this function's source to the
 * browser, so it cannot use other variables.
 */
function weightOf(url) {
  return /\/(?:api|benchmarks|design|CHANGELOG)\.html/u.test(url) ? 0.5 : 1;
}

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
