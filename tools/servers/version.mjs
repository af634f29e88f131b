import { execFileSync } from 'node:child_process';

/** Asks a server program for its name and version. */
export function versionOf(binary) {
  const text = execFileSync(binary, ['--version'], { encoding: 'utf8' });
  const [, name = 'unknown', version = text.trim()] = /^(\w+) server v=(\S+)/u.exec(text) ?? [];
  return { name, version };
}
