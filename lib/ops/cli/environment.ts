import { existsSync, readFileSync } from 'node:fs';
import { parse } from 'dotenv';
import type { Flags } from './arguments.js';
import { HOST_VARIABLES } from './host-variables.js';
import { UsageError } from './report.js';

const NO_SERVER_IN_FILE = 'The .env file in this folder was read, but names no server. If it should, save it as UTF-8.';

/** The environment from which the command takes its server. */
export interface Environment {
  readonly variables: NodeJS.ProcessEnv;
  /**
   * Messages that say which settings came from the `.env` file. The operator has to know, because that file may point
   * to a production server.
   */
  readonly notes: readonly string[];
}

/**
 * Adds the variables of the file `.env` in the current folder, unless `--url` or a real `REDIS_URL` names the server.
 * As in `@nestjs/config`, a real variable hides that of the file, even if it is empty. Only an empty `REDIS_URL` counts
 * as not set.
 *
 * @throws {UsageError} when the file cannot be read, or when neither it nor the environment names a server.
 */
export function readEnvironment(flags: Flags, real: NodeJS.ProcessEnv): Environment {
  if (flags.url !== undefined || hasUrl(real) || !existsSync('.env')) return { variables: real, notes: [] };

  const ofFile: NodeJS.ProcessEnv = parse(readEnvFile());
  const variables = { ...ofFile, ...real };
  if (hasUrl(ofFile)) {
    return { variables: { ...variables, REDIS_URL: ofFile.REDIS_URL }, notes: [describeSource(['REDIS_URL'])] };
  }
  if (variables.REDIS_HOST === undefined) {
    throw new UsageError(`${NO_SERVER_IN_FILE} Set REDIS_URL or REDIS_HOST, or pass --url.`);
  }

  const names = HOST_VARIABLES.filter((name) => name in ofFile && !(name in real));
  if (names.length > 0) return { variables, notes: [describeSource(names)] };
  return { variables, notes: ofFile.REDIS_HOST === undefined ? [NO_SERVER_IN_FILE] : [] };
}

function describeSource(names: readonly string[]): string {
  return `${names.join(', ')} ${names.length === 1 ? 'is' : 'are'} read from the .env file in this folder.`;
}

function hasUrl({ REDIS_URL = '' }: NodeJS.ProcessEnv): boolean {
  return REDIS_URL.trim() !== '';
}

function readEnvFile(): string {
  try {
    return readFileSync('.env', 'utf8');
  } catch (error) {
    // The file may have a URL or a port. Without it, the real variables could lead to another server than the app's.
    const { code = 'unknown error' } = error as NodeJS.ErrnoException;
    throw new UsageError(`The .env file cannot be read (${code}). Make it readable, set REDIS_URL, or pass --url.`);
  }
}
