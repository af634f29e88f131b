// node compile-program.mjs SOURCE TARGET: bundles a test program and the library into one file.
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { build } from 'esbuild';

// Compile with SWC, like `npm run ts`, because esbuild emits no decorator metadata. These modules need `require()`.
const require = createRequire(import.meta.url);
const { compile } = require('@swc-node/register/register');
const { readDefaultTsConfig } = require('@swc-node/register/read-default-tsconfig');

const [source, outfile] = process.argv.slice(2);
const load = async ({ path }) => ({ contents: compile(await readFile(path, 'utf8'), path, readDefaultTsConfig()) });

await build({
  entryPoints: [source],
  outfile,
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'es2022',
  packages: 'external',
  keepNames: true,
  plugins: [{ name: 'swc', setup: ({ onLoad }) => onLoad({ filter: /\.ts$/ }, load) }],
});
