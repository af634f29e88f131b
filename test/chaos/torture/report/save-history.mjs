import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** JSON has neither maps nor infinite numbers. */
function toPlain(_name, value) {
  if (value instanceof Map) return Object.fromEntries(value);
  return value === Infinity || value === -Infinity ? String(value) : value;
}

/** Writes everything that happened to a new file, and returns its path. */
export function saveHistory(history, options) {
  const file = join(
    mkdtempSync(join(options.history ?? tmpdir(), 'torture-history-')),
    `${options.topology}-${options.seed}.json`,
  );
  writeFileSync(file, JSON.stringify({ options, ...history }, toPlain));
  return file;
}
