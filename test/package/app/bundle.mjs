// Bundles the app into one file, and runs it: node bundle.mjs BUNDLER [CommonJS | minified | older]
// Bundlers use the ES modules of the package. With CommonJS, esbuild uses dist/cjs instead.
// With minified, it renames all classes, also those of the scheduler.
// With older, webpack is that of Nest's CLI 10, which builds other namespace objects for CommonJS modules.
import { resolve } from 'node:path';
import { createRequire } from 'node:module';

const [bundler, variant] = process.argv.slice(2);
const entry = resolve('bundled.mjs');
const outfile = resolve('bundles', `${bundler}.mjs`);
/** Loads a bundler from the `node_modules` of test/package, or else from that of the repository. */
const load = (name) => createRequire(process.env.TOOLS)(name);

/** Not bundled: Nest's optional packages that the app lacks, and one package that Nest loads at runtime. */
const EXTERNAL = [
  ...['class-transformer', 'class-validator', '@nestjs/platform-socket.io', '@grpc/grpc-js', '@grpc/proto-loader'],
  ...['kafkajs', 'mqtt', 'amqplib', 'amqp-connection-manager', '@nats-io/transport-node', '@nats-io/nats-core', 'ws'],
];

/** CommonJS code in an ES module needs `require()` for the modules of Node. */
const banner =
  "import { createRequire as requireOfBundle } from 'node:module'; const require = requireOfBundle(import.meta.url);";

const BUNDLERS = {
  esbuild: () =>
    load('esbuild').build({
      entryPoints: [entry],
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      banner: { js: banner },
      external: EXTERNAL,
      minify: variant === 'minified',
      alias: variant === 'CommonJS' ? { 'nestjs-redis-lock': resolve('node_modules/nestjs-redis-lock/dist/cjs') } : {},
      logLevel: 'error',
    }),

  webpack: () =>
    new Promise((done, fail) =>
      load(variant === 'older' ? 'webpack-of-nest-10' : 'webpack')(
        {
          mode: 'production',
          target: 'node26',
          entry,
          output: { path: resolve('bundles'), filename: 'webpack.mjs', module: true, library: { type: 'module' } },
          experiments: { outputModule: true },
          externals: EXTERNAL,
          externalsType: 'node-commonjs',
          // Do not minimize: that renames classes, and Nest distinguishes classes by their names.
          optimization: { minimize: false, splitChunks: false },
        },
        (error, stats) =>
          error || stats.hasErrors() ? fail(error ?? new Error(stats.toString('errors-only'))) : done(),
      ),
    ),

  async rollup() {
    const plugins = [
      load('@rollup/plugin-node-resolve').default({ exportConditions: ['node'], preferBuiltins: true }),
      load('@rollup/plugin-commonjs')({ ignoreDynamicRequires: true }),
      load('@rollup/plugin-json')(),
    ];
    const bundle = await load('rollup').rollup({ input: entry, external: EXTERNAL, plugins, onwarn: () => undefined });
    await bundle.write({ file: outfile, format: 'es', inlineDynamicImports: true, banner });
  },
};

await BUNDLERS[bundler]();
await import(outfile);
