// node compile-program.mjs SOURCE TARGET: bundles a test program and the library into one file.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readDefaultTsConfig } from '@swc-node/register/read-default-tsconfig';
import { build } from 'esbuild';
import ts from 'typescript';

const ROOT = join(import.meta.dirname, '../..');
const [source, outfile] = process.argv.slice(2);
const compilerOptions = { ...readDefaultTsConfig(join(ROOT, 'tsconfig.json')), module: 'ESNext' };

/** esbuild does not emit the metadata of decorators, which Nest needs. */
async function compile({ path }) {
  return { contents: ts.transpile(await readFile(path, 'utf8'), compilerOptions, path), loader: 'js' };
}

await build({
  entryPoints: [source],
  outfile,
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'es2022',
  packages: 'external',
  keepNames: true,
  alias: { 'nestjs-redis-lock': join(ROOT, 'lib/index.ts') },
  plugins: [{ name: 'typescript', setup: ({ onLoad }) => onLoad({ filter: /\.ts$/ }, compile) }],
});
