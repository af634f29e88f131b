// Makes the files of the package from the compiled modules of lib. ES modules and CommonJS each get one file for each
// entry of package.json, and one for the code that several entries share. Both use the same declarations.
//
// With a single CommonJS copy for both, the package would be a quarter smaller, but an import would take twice as long.
//
// An app that mixes `import` and `require()` should still load one copy. So `exports` in package.json leads `require()`
// to the ES modules wherever that works: `module-sync` for Node, `module` for most bundlers, and `production` for ncc,
// which asks for neither of the two. test/package/app/bundle.mjs checks the bundlers.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';

const MODULES = 'dist/modules';
const CJS = 'dist/cjs';
const ESM = 'dist/esm';

const { exports, bin } = JSON.parse(readFileSync('package.json', 'utf8'));
/** Such as `dashboard/index`. */
const entries = Object.values(exports).flatMap((entry) =>
  entry.require ? relative(CJS, entry.require.default).replace('.js', '') : [],
);

/**
 * The entries and the dynamically imported files that lead to a module. If several do, they have to share the module:
 * two copies of a class would be two classes.
 */
function entriesAbove(id, getModuleInfo) {
  const seen = new Set([id]);
  for (const each of seen) for (const importer of getModuleInfo(each).importers) seen.add(importer);
  return [...seen].filter((each) => getModuleInfo(each).isEntry || getModuleInfo(each).dynamicImporters.length > 0);
}

/**
 * Replaces `import()` by `require()` in CommonJS, because jest and older loaders do not support it there. The call
 * stays in its place: in another function, it would be outside of its `try`, and bundlers would not find the package.
 */
const required = {
  name: 'required',
  renderDynamicImport: ({ format }) => (format === 'cjs' ? { left: 'require(', right: ')' } : null),
};

/** Makes the source maps lead to the files in lib, which the package contains, and not to the compiled modules. */
const sources = {
  name: 'sources',
  load: (id) => ({ code: readFileSync(id, 'utf8'), map: readFileSync(`${id}.map`, 'utf8') }),
};

/**
 * Writes the declarations, which both kinds of modules share. They are in the folder for CommonJS, because ES modules
 * may import CommonJS, but not the other way round.
 */
const declarations = {
  name: 'declarations',
  writeBundle() {
    const seen = new Set(entries.map((entry) => resolve(MODULES, `${entry}.d.ts`)));
    for (const file of seen) {
      const text = readFileSync(file, 'utf8');
      for (const [, path] of text.matchAll(/(?:from |import\()['"](\.[^'"]+)\.js['"]/gu))
        seen.add(resolve(dirname(file), `${path}.d.ts`));
      write(join(CJS, relative(MODULES, file)), text);
    }
    for (const entry of entries) {
      const file = join(ESM, `${entry}.d.ts`);
      write(file, `export * from '${relative(dirname(file), join(CJS, entry))}.js';\n`);
    }
    // The package consists of ES modules. In this folder, Node reads this package.json instead.
    write(join(CJS, 'package.json'), JSON.stringify({ type: 'commonjs' }));
  },
};

function write(file, text) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}

function refuse(warning) {
  // The helpers of the compiler cause this warning: `this && this.__decorate`.
  if (warning.code !== 'THIS_IS_UNDEFINED') throw new Error(warning.message);
}

const external = (name) => !/^[./]/u.test(name);

const library = {
  input: Object.fromEntries(entries.map((entry) => [entry, join(MODULES, `${entry}.js`)])),
  external,
  plugins: [required, sources, declarations],
  onwarn: refuse,
  output: [
    [ESM, 'es'],
    [CJS, 'cjs'],
  ].map(([dir, format]) => ({
    dir,
    format,
    exports: 'named',
    interop: 'auto',
    sourcemap: true,
    chunkFileNames: '[name].js',
    hoistTransitiveImports: false,
    manualChunks: (id, { getModuleInfo }) => (entriesAbove(id, getModuleInfo).length > 1 ? 'shared' : undefined),
  })),
};

/** The command has its own copy of the code that it needs, because the file that the entries share loads Nest. */
const command = {
  input: join(MODULES, 'cli/main.js'),
  external,
  onwarn: refuse,
  output: { file: bin['nestjs-redis-lock'], format: 'es' },
};

export default [library, command];
