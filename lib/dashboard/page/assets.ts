// In the package, rollup.config.js replaces this module by its values. An app that is bundled has no files to read.
import { readFileSync } from 'node:fs';

export const SCRIPT = read('script.js');
export const STYLE = read('style.css');

/** Git may check a file out with CRLF. Browsers hash its text with LF, so the policy would block it. */
function read(name: string): string {
  return readFileSync(new URL(name, import.meta.url), 'utf8').replaceAll('\r\n', '\n');
}
