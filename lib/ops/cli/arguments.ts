import { parseArgs } from 'node:util';
import { DEFAULT_LIST_LIMIT, MAX_LIST_LIMIT } from '../../api/constants.js';
import { MAX_ITEMS, MAX_TEXT_LENGTH } from '../../locks/options/connection/size-limits.js';
import { toStoredKey } from '../../locks/options/lock-keys.js';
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
  insecure: { type: 'boolean' },
  sni: { type: 'string' },
  limit: { type: 'string' },
  ticks: { type: 'boolean' },
  'exit-code': { type: 'boolean' },
  yes: { type: 'boolean' },
  json: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
  version: { type: 'boolean' },
} as const;

/** The options that only some commands accept. */
const OWN_OPTIONS = ['limit', 'ticks', 'exit-code', 'yes'] as const;

/** For each command: whether it takes a key or the name of a job, and which of `OWN_OPTIONS` it accepts. */
const COMMANDS = {
  list: { key: 'optional', options: ['limit', 'ticks'] },
  inspect: { key: 'required', options: [] },
  release: { key: 'required', options: ['yes'] },
  jobs: { key: 'optional', options: ['limit', 'exit-code'] },
  forget: { key: 'required', options: ['yes'] },
  check: { key: 'none', options: [] },
} as const;

/** `npx --no` keeps the options before the first word for itself, so `--help` alone would print the help of npm. */
const SEE_HELP = 'To see all commands and options, pass help as the only argument.';

type Command = keyof typeof COMMANDS;

export type Flags = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>['values'];

export interface Invocation {
  readonly command: Command;
  /** A key, or the name of a job. For `list`, the beginning of the keys. Empty if there is none. */
  readonly key: string;
  readonly limit: number;
  readonly flags: Flags;
}

/**
 * @throws {UsageError} when the arguments are wrong.
 * @throws {LockKeyError} when no lock can have the key.
 */
export function parseArguments(args: readonly string[]): Invocation | 'help' | 'version' {
  checkSizes(args);
  checkOptions(args);
  const { values: flags, positionals } = parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
  const [name = '', ...keys] = positionals;
  if (flags.help === true || name === 'help') return 'help';
  if (flags.version === true) return 'version';

  if (!Object.hasOwn(COMMANDS, name)) {
    throw new UsageError(
      `Pass one of the commands ${Object.keys(COMMANDS).join(', ')}, before any option. ${SEE_HELP}`,
    );
  }
  const command = name as Command;
  for (const option of OWN_OPTIONS) {
    const accepted: readonly string[] = COMMANDS[command].options;
    if (flags[option] !== undefined && !accepted.includes(option)) {
      throw new UsageError(`The ${command} command has no option --${option}. Leave it out.`);
    }
  }

  return { command, key: readKey(command, keys), limit: readLimit(flags.limit), flags };
}

function checkSizes(args: readonly string[]): void {
  const remedy = 'Check what your script or shell has expanded.';
  if (args.length > MAX_ITEMS) {
    throw new UsageError(`There are ${args.length} arguments, and the limit is ${MAX_ITEMS}. ${remedy}`);
  }

  const index = args.findIndex((arg) => arg.length > MAX_TEXT_LENGTH);
  if (index >= 0) throw new UsageError(`Argument ${index + 1} has more than ${MAX_TEXT_LENGTH} characters. ${remedy}`);
}

/** The errors of `parseArgs()` repeat the wrong argument, which may be a password. These name its position instead. */
function checkOptions(args: readonly string[]): void {
  // Performance: `parseArgs()` splits `-abc` into `-a -b -c`, which takes quadratic time for a long argument. This
  // check only needs the first letter, so cut off the rest.
  const shortened = args.map((arg) => (/^-[^-]/u.test(arg) ? arg.slice(0, 2) : arg));
  const { tokens } = parseArgs({ args: shortened, options: OPTIONS, strict: false, tokens: true });
  const seen = new Set<string>();

  for (const token of tokens) {
    if (token.kind !== 'option') continue;

    const { name, value, inlineValue, index } = token;
    // A short option other than -h may be the beginning of a password, such as -pSECRET.
    const isSpelledOut = token.rawName.startsWith('--') || args[index] === '-h';
    if (!Object.hasOwn(OPTIONS, name) || !isSpelledOut) {
      const remedy = 'Put credentials in the URL, and put a key that begins with a dash after --.';
      throw new UsageError(`Argument ${index + 1} is an unknown option. ${remedy} ${SEE_HELP}`);
    }

    const takesValue = OPTIONS[name as keyof typeof OPTIONS].type === 'string';
    const lacksValue = value === undefined || (!inlineValue && value.startsWith('-'));
    if (takesValue && lacksValue) throw new UsageError(`--${name} needs a value. Write --${name}=VALUE.`);
    if (!takesValue && value !== undefined) throw new UsageError(`--${name} takes no value. Write it alone.`);
    if (seen.has(name) && name !== 'url') throw new UsageError(`--${name} was passed twice. Pass it once.`);
    seen.add(name);
  }
}

function readKey(command: Command, [key, ...more]: readonly string[]): string {
  const need = COMMANDS[command].key;
  if (more.length > 0 || (need === 'none' && key !== undefined)) {
    const remedy = 'Pass a server as --url, and put a key with spaces in quotes.';
    throw new UsageError(`The ${command} command got too many arguments. ${remedy}`);
  }
  if (need === 'required' && key === undefined) {
    const [what, example] = command === 'forget' ? ['the name of a job', 'export'] : ['a key', 'order:42'];
    throw new UsageError(`The ${command} command needs ${what}, as in: ${command} ${example}`);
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

/** `redis-cli` and others take the server without an option. A key may look like a URL too, so this is only a hint. */
export function hintAtUrl({ key, flags }: Invocation): string[] {
  const looksLikeUrl = [key, flags.prefix ?? ''].some((text) => /^(?:redis|valkey)s?:\/\//iu.test(text));
  return looksLikeUrl
    ? ['Got a URL where a key or key prefix is expected. Pass a server as --url, or in REDIS_URL.']
    : [];
}
