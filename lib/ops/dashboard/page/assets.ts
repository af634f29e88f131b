// In the package, rollup.config.js replaces this module by its values. An app that is bundled has no files to read.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build, stop } from 'esbuild';

export const SCRIPT = await bundle('browser/start-page.ts');
export const STYLE = read('style.css');
export const SCRIPT_HASH = hashOf(SCRIPT);
export const STYLE_HASH = hashOf(STYLE);

async function bundle(entry: string): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [entry],
    // These two options make the script the same in lib and in dist/lib, whatever the working folder is.
    absWorkingDir: fileURLToPath(new URL('.', import.meta.url)),
    tsconfigRaw: {},
    bundle: true,
    format: 'esm',
    target: 'es2020',
    write: false,
  });
  // The process of esbuild would otherwise live as long as the app.
  await stop();
  return outputFiles.map(({ text }) => text).join('');
}

/** Git may check a file out with CRLF. Browsers hash its text with LF, so the policy would block it. */
function read(name: string): string {
  return readFileSync(new URL(name, import.meta.url), 'utf8').replaceAll('\r\n', '\n');
}

/** How a content security policy names this text. */
function hashOf(text: string): string {
  return `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
}
