// Makes the package from what `nest build` has compiled into dist/lib: ES modules in dist/esm, and CommonJS in dist/cjs.
import { isAbsolute, posix, relative, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { dts } from 'rollup-plugin-dts';

/** The name of each entry in the package, and its path in lib. */
const ENTRIES = Object.entries({
  index: 'index',
  'dashboard/index': 'ops/dashboard/index',
  'opentelemetry/index': 'ops/opentelemetry/index',
  'terminus/index': 'ops/terminus/index',
  'testing/index': 'testing/index',
});
const entries = (extension) =>
  Object.fromEntries(ENTRIES.map(([name, path]) => [name, `dist/lib/${path}${extension}`]));

/**
 * The files of the package are named after the layers of lib, so a stack trace says where a frame belongs. The entries
 * and the command share them. The first row that has the path of a module decides. Other modules go into their entry.
 *
 * Performance: each file adds about a millisecond to the import, so small layers join a neighbour.
 */
const LAYER_FILES = Object.entries({
  engine: ['locks/engine/', 'util/', 'api/errors/', 'api/constants.js'],
  // The testing module needs this store without the others, which load ioredis.
  'memory-store': ['locks/stores/memory/', 'locks/stores/scripts/lock-format.js'],
  stores: ['locks/stores/'],
  options: ['locks/options/'],
  jobs: ['jobs/'],
  // These two load Nest, which the command must not do.
  nest: ['nest/framework/', 'nest/transactions/', 'nest/service/', 'nest/events/'],
  'with-lock': [
    'nest/with-lock/',
    'nest/on-one-replica/',
    'nest/module/redis-lock.module-base.js',
    'nest/module/redis-lock.providers.js',
  ],
});

function layerFileOf(id) {
  const path = relative('dist/lib', id).replaceAll(sep, '/');
  return LAYER_FILES.find(([, beginnings]) => beginnings.some((each) => path.startsWith(each)))?.[0];
}

/** The dashboard's script and styles become strings, so the package needs neither their files nor esbuild. */
const inlineAssets = {
  name: 'inline-assets',
  async load(id) {
    if (!id.endsWith('assets.js')) return null;
    const assets = Object.entries(await import(pathToFileURL(id)));
    return assets.map(([name, text]) => `export const ${name} = ${JSON.stringify(text)};`).join('\n');
  },
};

/**
 * Jest cannot run `import()` in CommonJS. Rollup's own replacement would move `require()` out of its `try`, and bundlers
 * would then demand the optional package.
 */
const requireInPlace = { name: 'require-in-place', renderDynamicImport: () => ({ left: 'require(', right: ')' }) };

/** The command only runs as an ES module. */
const withoutCommand = { name: 'without-command', generateBundle: (_options, files) => void delete files['cli.js'] };

/** Both formats share the declarations in dist/cjs. With two copies, each class would be two types. */
const shareDeclarations = {
  name: 'share-declarations',
  generateBundle() {
    const emit = (fileName, source) => this.emitFile({ type: 'asset', fileName, source });
    emit('cjs/package.json', '{ "type": "commonjs" }\n');
    for (const [entry] of ENTRIES) {
      const path = posix.relative(posix.dirname(`esm/${entry}`), `cjs/${entry}.js`);
      emit(`esm/${entry}.d.ts`, `export * from '${path}';\n`);
    }
  },
};

/**
 * For a namespace, the helper of `'auto'` would read each export during the import, also of a module that an app's test
 * has mocked. These modules need no helper, because lib only reads their named exports.
 */
const interop = (id) => (/^(?:ioredis|node:(?!dns$).+)$/u.test(id) ? 'esModule' : 'auto');

const common = {
  external: (id) => !id.startsWith('.') && !isAbsolute(id),
  onwarn(warning) {
    // The helpers of TypeScript cause this warning: `this && this.__decorate`.
    if (warning.code !== 'THIS_IS_UNDEFINED') throw new Error(warning.message);
  },
};
const chunks = {
  manualChunks: layerFileOf,
  chunkFileNames: '[name].js',
  hoistTransitiveImports: false,
  minifyInternalExports: false,
};

export default [
  {
    ...common,
    input: { ...entries('.js'), cli: 'dist/lib/ops/cli/main.js' },
    plugins: [inlineAssets],
    output: [
      { ...chunks, dir: 'dist/esm', format: 'es' },
      { ...chunks, dir: 'dist/cjs', format: 'cjs', interop, plugins: [requireInPlace, withoutCommand] },
    ],
  },
  {
    ...common,
    input: entries('.d.ts'),
    plugins: [dts(), shareDeclarations],
    output: {
      dir: 'dist',
      // One file for each module, so that an app's own declarations can name the types that no entry exports.
      preserveModules: true,
      entryFileNames: ({ name }) => `cjs/${name.replace(/\.d$/u, '')}.d.ts`,
    },
  },
];
