/** Prints an error about the command-line options, with the valid names, and exits with code 2. */
export function rejectOptions(message: string, validNames: readonly string[] = []): never {
  console.error([message, ...validNames].join('\n  '));
  process.exit(2);
}

/** Parses a numeric command-line option. Exits with an error if it is not a number, or is below `least`. */
export function readNumber(option: string, text: string, least = 0): number {
  const value = text.trim() === '' ? NaN : Number(text);
  if (!(value >= least)) rejectOptions(`--${option} has to be a number of at least ${least}, not "${text}".`);
  return value;
}

/** Builds the shell command that runs an npm script with these arguments. */
export function npmCommand(script: string, args: readonly string[]): string {
  const quote = (arg: string): string => (/^[\w.,=/:-]+$/u.test(arg) ? arg : `'${arg.replaceAll("'", "'\\''")}'`);
  return `npm run ${script} -- ${args.map(quote).join(' ')}`;
}
