import { readFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import type { Flags } from './arguments.js';

/** The environment from which the command takes its server. */
export interface Environment {
  readonly variables: NodeJS.ProcessEnv;
  /** Whether `REDIS_URL` is from the file. The operator has to be told, because it may lead to production. */
  readonly isFromFile: boolean;
}

/** If no server is named, this adds the variables of the file `.env` in the current folder. Real ones come first. */
export function readEnvironment(flags: Flags, variables: NodeJS.ProcessEnv): Environment {
  const isServerNamed = flags.url !== undefined || hasUrl(variables);
  const ofFile = isServerNamed ? {} : readEnvFile();
  if (!hasUrl(ofFile)) return { variables, isFromFile: false };

  return { variables: { ...ofFile, ...variables, REDIS_URL: ofFile.REDIS_URL }, isFromFile: true };
}

function hasUrl({ REDIS_URL = '' }: NodeJS.ProcessEnv): boolean {
  return REDIS_URL.trim() !== '';
}

/** A file that cannot be read counts as empty, and the command then asks for a server. */
function readEnvFile(): NodeJS.ProcessEnv {
  try {
    const bytes = readFileSync('.env');
    // PowerShell writes UTF-16, and Notepad a byte order mark, which the decoder removes.
    const isUtf16 = bytes[0] === 0xff && bytes[1] === 0xfe;
    return parseEnv(new TextDecoder(isUtf16 ? 'utf-16le' : 'utf-8').decode(bytes));
  } catch {
    return {};
  }
}
