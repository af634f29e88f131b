import { describe, expect, it } from '@jest/globals';
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { lockKey, LockLostError, type LockLostReason } from 'nestjs-redis-lock';
import { ERROR_RESPONSES } from '../../lib/nest/framework/transports/error-responses.js';
import { TRANSPORTS } from '../../lib/nest/framework/transports/transports.js';
import { anchorsOf, membersOf, PAGES, readExample, readPages, RECIPES, ROOT, rowsOf } from './readme-code.js';

const manifest = JSON.parse(readExample('package.json')) as {
  readonly files: readonly string[];
  readonly scripts: object;
};
/** The pages in `docs` that are not in the package. */
const leftOut = manifest.files.flatMap((file) => (file.startsWith('!') ? [file.slice(1)] : []));

const FOLDERS_WITH_README = [
  '.ci',
  'sample',
  'test',
  'test/app/nest',
  'test/app/transports/order',
  'test/chaos/harness',
  'test/chaos/mutations',
  'test/chaos/simulation',
  'test/chaos/simulation/jobs',
  'test/chaos/torture',
  'test/docs',
  'test/package/brokers',
  'tools/redis-server',
  'tools/servers',
];
const FOR_CONTRIBUTORS = [
  'CONTRIBUTING.md',
  'MAINTAINING.md',
  'SECURITY.md',
  ...FOLDERS_WITH_README.map((folder) => `${folder}/README.md`),
];

/** Code on a page, below a comment that names its file. After "part of", the page shows only some lines of the file. */
const BLOCK = /<!-- (part of )?((?:test\/docs|test\/package|sample\/recipes)\/[\w./-]+) -->\n```ts\n([\s\S]*?)```/gu;

/** Each page, and each of its headings. */
const TARGETS = [...PAGES, ...RECIPES].flatMap((page) => [
  page,
  ...anchorsOf(readExample(page)).map((anchor) => `${page}#${anchor}`),
]);

const withoutIndentation = (code: string): string => `\n${code}`.replaceAll(/^ +/gmu, '');

describe('the README and its pages', () => {
  it('only show TypeScript that is tested', () => {
    // The examples in docs/api.md come from docstrings, which test/docs/api compiles.
    const pages = PAGES.filter((page) => page !== 'docs/api.md')
      .map(readExample)
      .join('\n');
    const blocks = [...pages.matchAll(BLOCK)];
    expect(blocks).toHaveLength(pages.match(/```ts/gu)?.length ?? 0);
    for (const [, part, file = '', code = ''] of blocks) {
      if (part === undefined) expect(code).toBe(readExample(file));
      else expect(withoutIndentation(readExample(file))).toContain(withoutIndentation(code));
    }
  });

  it('show every example', () => {
    const shown = new Set([...readPages().matchAll(BLOCK)].map(([, , file]) => file));
    const examples = readdirSync(join(ROOT, 'test/docs/examples')).map((file) => `test/docs/examples/${file}`);
    const importedByMain = 'test/docs/examples/app.module.ts';
    expect(examples.filter((file) => !shown.has(file))).toEqual([importedByMain]);
  });

  it('are all in the index of the manual', () => {
    const [, index = ''] = readExample('README.md').split('\n## The manual\n');
    const pages = PAGES.filter((page) => page !== 'README.md');
    const entryOf = (page: string): string => (leftOut.includes(page) ? `\`${page}\`` : `](${page})`);
    expect(pages.filter((page) => !index.includes(entryOf(page)))).toEqual([]);
  });

  it('show keys as they are escaped', () => {
    const keys = rowsOf('docs/keys-reference.md', 'Template | Values').map(([template = '', values = '']) => {
      const texts = template.split(/\{\d\}/u);
      return lockKey(Object.assign(texts, { raw: texts }), ...values.split(', '));
    });
    expect(keys).not.toEqual([]);
    expect(rowsOf('docs/keys-reference.md', 'Template | Values').map(([, , key]) => key)).toEqual(keys);
  });

  it.each([...PAGES, ...RECIPES, 'CHANGELOG.md', ...FOR_CONTRIBUTORS])('have no broken links: %s', (page) => {
    for (const [, path = '', anchor] of readExample(page).matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]+))?\)/gu)) {
      const target = path === '' ? page : join(dirname(page), path);
      expect([target, existsSync(join(ROOT, target))]).toEqual([target, true]);
      // A page that ships in the package may only link to files that also ship in it.
      const isInstalled = /^(?:README\.md|CHANGELOG\.md|LICENSE|docs\/.+)$/u.test(target) && !leftOut.includes(target);
      expect([target, isInstalled || [...leftOut, ...FOR_CONTRIBUTORS].includes(page)]).toEqual([target, true]);
      if (anchor !== undefined) expect(anchorsOf(readExample(target))).toContain(anchor);
    }
  });

  it('have each page and heading that a message or a docstring links to', () => {
    const files = readdirSync(join(ROOT, 'lib'), { recursive: true, encoding: 'utf8' });
    const source = files.filter((file) => file.endsWith('.ts')).map((file) => readExample(`lib/${file}`));
    const links = new Set(source.join('').match(/(?<!\/)docs\/[\w/-]+\.md(?:#[\w-]+)?/gu));
    expect(links.size).toBeGreaterThan(0);
    expect([...links].filter((link) => !TARGETS.includes(link))).toEqual([]);
  });

  it("install the package with the same commands as the sample's page", () => {
    const [, commands = 'a block of commands'] = /```sh\n(.*?)\n```/su.exec(readExample('README.md')) ?? [];
    expect(readExample('sample/demo/public/index.html').replaceAll('&amp;', '&')).toContain(commands);
  });

  it('only name npm scripts that exist', () => {
    const named = [...readPages().matchAll(/npm\s+run\s+([\w:]+)/gu)].map(([, script = '']) => script);
    expect(Object.keys(manifest.scripts)).toEqual(expect.arrayContaining(named));
  });

  it('SECURITY.md: npm finds no script that it could run when it installs the package', () => {
    const scripts = Object.keys(manifest.scripts);
    expect(scripts.filter((name) => /^(?:(?:pre|post)?install|prepare)$/u.test(name))).toEqual([]);
  });

  it('list all placeholders of a key template', () => {
    const roots = TRANSPORTS.flatMap(({ keyRoots }) => Object.keys(keyRoots));
    expect(roots.filter((root) => !new RegExp(`\\{${root}[.}]`, 'u').test(readExample('docs/keys.md')))).toEqual([]);
  });

  it('list all errors', () => {
    expect(
      rowsOf('docs/errors.md', 'Error')
        .map(([, code]) => code)
        .sort(),
    ).toEqual(Object.keys(ERROR_RESPONSES).sort());
  });

  it('list all reasons of a lost lock, as the log names them', () => {
    const reasons = membersOf('LockLostReason')[0]!.match(/\w+/gu) as LockLostReason[];
    const logged = reasons.map((reason) => new LockLostError({ key: 'a', reason }).message);
    const rows = rowsOf('docs/troubleshooting.md', 'Lock "…" was lost').map(([text = '']) => text);
    expect(logged.map((message) => rows.filter((text) => message.includes(text)).length)).toEqual(rows.map(() => 1));
  });

  it('quote lines of the trace as the engine prints them', () => {
    const files = readdirSync(join(ROOT, 'lib/locks/engine'), { recursive: true, encoding: 'utf8' });
    const engine = files.filter((file) => file.endsWith('.ts')).map((file) => readExample(`lib/locks/engine/${file}`));
    const texts = [...engine.join('').matchAll(/trace\?\.\([\w.]+,\s*(['`])(.+?)\1/gu)].map(([, , text = '']) =>
      text.replaceAll(/\$\{.*?\}/gu, '.+'),
    );
    const lines = readExample('docs/troubleshooting.md').match(/(?<="order:42" ).+$/gmu) ?? [];
    expect(lines).not.toEqual([]);
    expect(lines.filter((line) => !texts.some((text) => new RegExp(`^${text}$`, 'u').test(line)))).toEqual([]);
  });

  it('name files of the engine that exist', () => {
    const files = readExample('docs/design.md').match(/(?<=`)[\w/-]+\.ts(?=`)/gu) ?? [];
    const exists = (file: string): boolean =>
      ['', 'lib/locks/engine'].some((from) => existsSync(join(ROOT, from, file)));
    expect(files.filter((file) => !exists(file))).toEqual([]);
  });
});
