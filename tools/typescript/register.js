// Lets Node run the repository's TypeScript. Node's own type stripping lacks decorators and parameter properties.
// Pass this file to `node --import`, or import it and then load TypeScript with `import()`.
import { existsSync } from 'node:fs';
import { registerHooks, setSourceMapsSupport } from 'node:module';
import { fileURLToPath } from 'node:url';
import { compile } from './compile.js';

const ENTRY_POINT = /^nestjs-redis-lock(?<folder>\/\w+)?$/u;
const RELATIVE_SCRIPT = /^\.{1,2}\/.*\.js$/u;

const isTypeScript = (url) => url.startsWith('file:') && new URL(url).pathname.endsWith('.ts');

/** The TypeScript file that an import stands for, if Node would not find that file by itself. */
function sourceOf(specifier, importer) {
  // These are the `paths` of tsconfig.json. A JavaScript file, such as a benchmark, gets the built package.
  const entry = ENTRY_POINT.exec(specifier);
  if (entry && isTypeScript(importer)) {
    const { folder = '' } = entry.groups;
    const parent = ['', '/testing'].includes(folder) ? 'lib' : 'lib/ops';
    return new URL(`../../${parent}${folder}/index.ts`, import.meta.url);
  }

  if (!RELATIVE_SCRIPT.test(specifier) || !importer.startsWith('file:')) return undefined;
  const source = new URL(specifier.replace(/js$/u, 'ts'), importer);
  return !source.pathname.includes('/node_modules/') && existsSync(source) ? source : undefined;
}

setSourceMapsSupport(true);
registerHooks({
  resolve(specifier, context, nextResolve) {
    return nextResolve(sourceOf(specifier, context.parentURL ?? '')?.href ?? specifier, context);
  },
  load(url, context, nextLoad) {
    if (!isTypeScript(url)) return nextLoad(url, context);
    return { format: 'module', source: compile(fileURLToPath(url)), shortCircuit: true };
  },
});
