// node compile-program.mjs SOURCE TARGET: bundles a test program and the library into one file.
import { build } from 'esbuild';
import { compile } from '../../tools/typescript/compile.js';

const [source, outfile] = process.argv.slice(2);
// swc compiles each file first, because esbuild emits no decorator metadata.
const load = ({ path }) => ({ contents: compile(path) });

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
