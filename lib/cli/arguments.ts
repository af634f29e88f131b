import { parseArgs } from 'node:util';
import { toStoredKey } from '../options/lock-keys.js';
import { DEFAULT_LIST_LIMIT, MAX_LIST_LIMIT } from '../redis-lock.constants.js';
import { UsageError } from './report.js';
import { unescapeText } from './terminal-text.js';

const OPTIONS = {
  url: { type: 'string', multiple: true },
  prefix: { type: 'string' },
  'client-prefix': { type: 'string' },
  sentinel: { type: 'string' },
  cluster: { type: 'boolean' },
  quorum: { type: 'boolean' },
  'tls-ca': { type: 'string' },
  'tls-cert': { type: 'string' },
  'tls-key': { type: 'string' },
  limit: { type: 'string' },
  yes: { type: 'boolean' },
  json: { type: 'boolean' },
  help: { type: 'boolean' },
  version: { type: 'boolean' },
} as const;

/** For each command: whether it takes a key, and whether it accepts `--limit` or `--yes`. */
const COMMANDS = {
  list: { key: 'optional', option: 'limit' },
  inspect: { key: 'required', option: undefined },
  release: { key: 'required', option: 'yes' },
  jobs: { key: 'none', option: 'limit' },
  check: { key: 'none', option: undefined },
} as const;

const SEE_HELP = 'Run nestjs-redis-lock --help for more.';

type Command = keyof typeof COMMANDS;

export type Flags = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>['values'];

export interface Invocation {
  readonly command: Command;
  /** For `list`, the beginning of the keys. Empty if there is none. */
  readonly key: string;
  readonly limit: number;
  readonly flags: Flags;
}

/**
 * @throws {UsageError} when the arguments are wrong.
 * @throws {LockKeyError} when no lock can have the key.
 */
export function parseArguments(args: readonly string[]): Invocation | 'help' | 'version' {
  checkOptions(args);
  const { values: flags, positionals } = parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
  const [name = '', ...keys] = positionals;
  if (flags.help === true || name === 'help') return 'help';
  if (flags.version === true) return 'version';

  if (!Object.hasOwn(COMMANDS, name)) {
    throw new UsageError(`Name one of the commands ${Object.keys(COMMANDS).join(', ')}. ${SEE_HELP}`);
  }
  const command = name as Command;
  for (const option of ['limit', 'yes'] as const) {
    if (flags[option] !== undefined && COMMANDS[command].option !== option) {
      throw new UsageError(`The command ${command} has no option --${option}. Leave it out.`);
    }
  }

  return { command, key: readKey(command, keys), limit: readLimit(flags.limit), flags };
}

/** The errors of `parseArgs()` repeat the wrong argument, which may be a password. These name its position instead. */
function checkOptions(args: readonly string[]): void {
  const { tokens } = parseArgs({ args: [...args], options: OPTIONS, strict: false, tokens: true });
  const seen = new Set<string>();

  for (const token of tokens) {
    if (token.kind !== 'option') continue;

    const { name, value, inlineValue, index } = token;
    if (!Object.hasOwn(OPTIONS, name) || !token.rawName.startsWith('--')) {
      const remedy = 'A login belongs in the URL, and a key that begins with a dash belongs behind --.';
      throw new UsageError(`Argument ${index + 1} is an unknown option. ${remedy} ${SEE_HELP}`);
    }

    const takesValue = OPTIONS[name as keyof typeof OPTIONS].type === 'string';
    const lacksValue = value === undefined || (!inlineValue && value.startsWith('-'));
    if (takesValue && lacksValue) throw new UsageError(`--${name} needs a value. Write --${name}=VALUE.`);
    if (!takesValue && value !== undefined) throw new UsageError(`--${name} takes no value. Write it alone.`);
    if (seen.has(name) && name !== 'url') throw new UsageError(`--${name} is given twice. Pass it once.`);
    seen.add(name);
  }
}

function readKey(command: Command, [key, ...more]: readonly string[]): string {
  const need = COMMANDS[command].key;
  if (more.length > 0 || (need === 'none' && key !== undefined)) {
    const remedy = 'Pass a server as --url, and put a key with spaces in quotes.';
    throw new UsageError(`The command ${command} got too many arguments. ${remedy}`);
  }
  if (need === 'required' && key === undefined) {
    throw new UsageError(`The command ${command} needs a key, as in: nestjs-redis-lock ${command} order:42`);
  }

  const isLeftOut = key === undefined || (key === '' && need === 'optional');
  return isLeftOut ? '' : toStoredKey(unescapeText(key));
}

function readLimit(text: string | undefined): number {
  if (text === undefined) return DEFAULT_LIST_LIMIT;

  const limit = /^\d+$/u.test(text) ? Number(text) : 0;
  if (limit < 1 || limit > MAX_LIST_LIMIT) throw new UsageError(`--limit needs a number from 1 to ${MAX_LIST_LIMIT}.`);
  return limit;
}
